/** The functions of Node's `fs` binding that read and change attributes. */
import { constants } from "../constants.ts";
import { type Binding, errno } from "../internals.ts";
import { type Context, onDescriptor } from "./descriptor-calls.ts";
import { fail } from "./errors.ts";
import type { Call, Request } from "./requests.ts";
import {
  checkInteger,
  numberArray,
  type PathArgument,
  pathText,
  statFields,
  statFsFields,
} from "./values.ts";
import type { Inode } from "./volume.ts";

/** The errors that `throwIfNoEntry: false` suppresses. */
const absent = { stat: ["ENOENT", "ENOTDIR"], lstat: ["ENOENT"] };
const unresolvable = ["ENOENT", "ENOTDIR", "ELOOP", "ENAMETOOLONG"];
/** `chown` leaves an ID unchanged if it is -1, signed or unsigned. */
const unchangedId = 0xffff_ffff;

export function attributeCalls(context: Context): Binding {
  const { guest, files, requests } = context;
  /** The result of the latest `stat`, which `fs.realpath` reads. */
  const statValues = new Float64Array(36);

  const stats = (inode: Inode, isBigInt: boolean): Float64Array | BigInt64Array => {
    const fields = statFields(inode, files.linkCount(inode));
    if (!isBigInt) statValues.set(fields);
    return numberArray(fields, isBigInt);
  };
  const onPath = (
    syscall: string,
    name: PathArgument,
    work: Call["work"],
    run: (inode: Inode) => unknown,
  ): Call => {
    const path = pathText(name);
    // lstat, lchown and lutime act on a symbolic link itself.
    return { syscall, path, work, run: () => run(files.lookUp(path, !syscall.startsWith("l")).inode) };
  };
  const stat =
    (syscall: "stat" | "lstat") =>
    (path: PathArgument, isBigInt: boolean, request: Request, mustExist?: boolean) =>
      requests.perform(request, () => ({
        ...onPath(syscall, path, "read", (inode) => stats(inode, isBigInt)),
        tolerates: mustExist === false ? absent[syscall] : [],
      }));
  /** These calls cannot report an error, so none is injected. */
  const probe = (path: PathArgument): unknown =>
    requests.now(() => ({ ...onPath("stat", path, undefined, ({ kind }) => kind), tolerates: unresolvable }));

  /** `subject` is a descriptor for the calls whose name begins with `f`. */
  const change = (
    syscall: string,
    subject: unknown,
    request: Request,
    apply: (inode: Inode) => void,
  ): unknown => {
    const run = (inode: Inode): void => {
      apply(inode);
      inode.ctimeMs = guest.wallMs();
      files.watches.changed(inode, "attribute");
    };
    return requests.perform(request, () =>
      syscall.startsWith("f")
        ? onDescriptor(context, syscall, subject, ({ inode }) => ({ work: "write", run: () => run(inode) }))
        : onPath(syscall, subject as PathArgument, "write", run),
    );
  };
  const chmod = (syscall: string) => (subject: unknown, mode: number, request: Request) =>
    change(syscall, subject, request, (inode) => {
      inode.mode = mode & 0o7777;
    });
  const chown = (syscall: string) => (subject: unknown, uid: number, gid: number, request: Request) =>
    change(syscall, subject, request, (inode) => {
      if (uid >>> 0 !== unchangedId) inode.uid = uid;
      if (gid >>> 0 !== unchangedId) inode.gid = gid;
    });
  const utimes = (syscall: string) => (subject: unknown, atime: number, mtime: number, request: Request) =>
    change(syscall, subject, request, (inode) => {
      inode.atimeMs = atime * 1_000;
      inode.mtimeMs = mtime * 1_000;
    });

  return {
    statValues,
    stat: stat("stat"),
    lstat: stat("lstat"),
    fstat: (fd: unknown, isBigInt: boolean, request: Request) =>
      requests.perform(request, () =>
        onDescriptor(context, "fstat", fd, ({ inode }) => ({
          work: "read",
          run: () => stats(inode, isBigInt),
        })),
      ),
    statfs: (path: PathArgument, isBigInt: boolean, request: Request) =>
      requests.perform(request, () =>
        onPath("statfs", path, undefined, () => numberArray(statFsFields(guest.host.disk), isBigInt)),
      ),
    access: (path: PathArgument, mode: unknown, request: Request) =>
      requests.perform(request, () => {
        const executes = (checkInteger(guest, mode ?? 0, "mode", 7) & constants.X_OK) !== 0;
        return onPath("access", path, "read", (inode) => {
          if (executes && inode.kind !== "directory" && (inode.mode & 0o111) === 0) fail("EACCES");
        });
      }),
    existsSync: (path: PathArgument) => probe(path) !== undefined,
    internalModuleStat: (path: string) => {
      const kind = probe(path);
      return kind === undefined ? errno("ENOENT") : Number(kind === "directory");
    },
    chmod: chmod("chmod"),
    fchmod: chmod("fchmod"),
    chown: chown("chown"),
    fchown: chown("fchown"),
    lchown: chown("lchown"),
    utimes: utimes("utime"),
    futimes: utimes("futime"),
    lutimes: utimes("lutime"),
  };
}
