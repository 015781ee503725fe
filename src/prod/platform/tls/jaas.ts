import { LogError } from "../../../core/base/errors.ts";
import type { Login } from "../../../core/metadata/digest-md5.ts";
import { readSmallFile, whyUnreadable } from "../process/read-file.ts";
import { readWatched } from "../process/watched-files.ts";

/**
 * Java's login configuration (JAAS), in which ZooKeeper's servers and clients keep their passwords:
 *
 *   Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_alice="secret"; };
 *   Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="alice" password="secret"; };
 *
 * Errors never quote the file, because any part of it may be a password.
 */

interface Module {
  readonly name: string;
  readonly options: ReadonlyMap<string, string>;
}

interface Token {
  readonly kind: "word" | "string" | "{" | "}" | ";" | "=";
  readonly text: string;
  readonly line: number;
}

const fileBytesMax = 1_024 * 1_024;
const escapes: { readonly [letter: string]: string } = { n: "\n", r: "\r", t: "\t", b: "\b", f: "\f" };

const invalid = (file: string, why: string): LogError => new LogError("bad-configuration", `${file}: ${why}`);

function tokensOf(file: string, text: string): Token[] {
  const pattern =
    /\s+|(?:\/\/|#)[^\r\n]*|\/\*[\s\S]*?\*\/|([{};=])|(["'])((?:(?!\2)[^\\\r\n]|\\.)*)\2|([\p{L}\p{N}_$.*@-]+)/uy;
  const tokens: Token[] = [];
  for (let line = 1; pattern.lastIndex < text.length;) {
    const [all, mark, , inQuotes, word] = pattern.exec(text) ?? [];
    if (all === undefined)
      throw invalid(file, `line ${line} has an unclosed quote or comment, or a value that needs quotes`);
    const unescaped = inQuotes?.replace(/\\(.)/g, (_, letter: string) => escapes[letter] ?? letter);
    if (mark !== undefined) tokens.push({ kind: mark as Token["kind"], text: mark, line });
    else if (unescaped !== undefined) tokens.push({ kind: "string", text: unescaped, line });
    else if (word !== undefined) tokens.push({ kind: "word", text: word, line });
    line += all.match(/\r\n?|\n/g)?.length ?? 0;
  }
  return tokens;
}

function sectionsOf(file: string, text: string): ReadonlyMap<string, readonly Module[]> {
  const tokens = tokensOf(file, text);
  let at = 0;
  const take = (what: string, ...kinds: Token["kind"][]): string => {
    const token = tokens[at++];
    if (token !== undefined && kinds.includes(token.kind)) return token.text;
    throw invalid(file, `expected ${what} ${token === undefined ? "at the end" : `in line ${token.line}`}`);
  };
  const skip = (kind: Token["kind"]): boolean => tokens[at]?.kind === kind && ++at > 0;
  const sections = new Map<string, Module[]>();
  while (at < tokens.length) {
    const section = take("the name of a section", "word", "string");
    if (sections.has(section)) throw invalid(file, `line ${tokens[at - 1]?.line} repeats a section`);
    const modules: Module[] = [];
    take('"{"', "{");
    while (!skip("}")) {
      const name = take('a login module or "}"', "word");
      take('"required"', "word");
      const options = new Map<string, string>();
      while (!skip(";")) {
        const key = take('an option or ";"', "word", "string");
        take('"="', "=");
        options.set(key, take("a value", "word", "string"));
      }
      modules.push({ name, options });
    }
    skip(";");
    sections.set(section, modules);
  }
  return sections;
}

function optionsOf(file: string, section: string): ReadonlyMap<string, string> {
  let bytes: Buffer;
  try {
    bytes = readSmallFile(file, fileBytesMax);
  } catch (error) {
    throw new LogError(
      "bad-configuration",
      `cannot read ${file}: ${whyUnreadable(error as NodeJS.ErrnoException)}`,
    );
  }
  const text = bytes.toString("utf8");
  if (/[\0\ufffd]/.test(text)) throw invalid(file, "it is not UTF-8 text; save it as UTF-8");
  const modules = sectionsOf(file, text).get(section);
  if (modules === undefined)
    throw invalid(file, `it has no section ${section}; add one with a DigestLoginModule`);
  if (modules.some(({ name }) => /krb5/i.test(name)))
    throw invalid(
      file,
      `section ${section} uses Kerberos (Krb5LoginModule), which is not supported; use DigestLoginModule or certificates`,
    );
  const options = new Map(modules.flatMap((module) => [...module.options]));
  if ([...options.values()].some((value) => /\$\{.*\}/.test(value)))
    throw invalid(
      file,
      `section ${section} refers to a Java property, which is not expanded; write its value`,
    );
  return options;
}

/**
 * The passwords in a server's section, by user.
 * @throws LogError bad-configuration.
 */
export function readUsers(file: string, section: string): ReadonlyMap<string, string> {
  return readWatched({ users: file }, () => usersIn(file, section));
}

function usersIn(file: string, section: string): ReadonlyMap<string, string> {
  const users = [...optionsOf(file, section)]
    .filter(([key]) => /^user_./.test(key))
    .map(([key, password]): [string, string] => [key.slice("user_".length), password]);
  if (users.length === 0) throw invalid(file, `section ${section} has no users; add user_NAME="PASSWORD"`);
  if (users.some(([, password]) => password === ""))
    throw invalid(file, `section ${section} has a user with an empty password; set one`);
  return new Map(users);
}

/**
 * The login in the section `Client`.
 * @throws LogError bad-configuration.
 */
export function readLogin(file: string): Login {
  return readWatched<Login>({ login: file }, (previous) => loginIn(file, previous));
}

function loginIn(file: string, previous: Login | undefined): Login {
  const options = optionsOf(file, "Client");
  const [user, password] = [options.get("username"), options.get("password")];
  if (!user || !password) throw invalid(file, 'section Client needs username="NAME" and password="PASSWORD"');
  // The ACLs of the znodes that this process has created name the user.
  if (previous !== undefined && user !== previous.user)
    throw invalid(file, `the user has changed from ${previous.user} to ${user}, which needs a restart`);
  return { user, password };
}
