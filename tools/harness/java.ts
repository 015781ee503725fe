import { execFile, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import * as fs from "node:fs";
import * as path from "node:path";
import { promisify } from "node:util";
import { isInstalled } from "./processes.ts";
import { cacheDirectory, projectRoot } from "./project.ts";

/** The release that our Java sources are compiled for, and the oldest JDK that runs them. */
const javaRelease = 25;

/** The options of every JVM that a test or benchmark starts. */
export const everyJvm: readonly string[] = [
  // Apache's libraries load native code and use sun.misc.Unsafe. The JVM warns about both unless they are allowed.
  ...["--enable-native-access=ALL-UNNAMED", "--sun-misc-unsafe-memory-access=allow"],
  // Output is read as UTF-8, but the JVM encodes it according to the locale.
  ...["-Dstdout.encoding=UTF-8", "-Dstderr.encoding=UTF-8"],
];

/** For a JVM that runs for seconds: the optimizing compiler and a parallel collector cost more than they save. */
export const shortLivedJvm: readonly string[] = [
  ...everyJvm,
  ...["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"],
  // JVMs that start together can lock each other's performance data, and warn about it on standard output.
  "-XX:-UsePerfData",
];

/** Why Java programs cannot run on this machine; undefined if they can. */
export function missingJava(): string | undefined {
  const missing = ["java", "javac", "mvn"].find((program) => !isInstalled(program));
  if (missing !== undefined) return `${missing} is not installed`;
  for (const program of ["java", "javac"]) {
    const release = releaseOf(program);
    if (release === undefined || release < javaRelease)
      return `${program} is version ${release ?? "unknown"}; put JDK ${javaRelease} or newer on the PATH`;
  }
  return undefined;
}

/** The feature release of a JDK program, such as 25. */
function releaseOf(program: string): number | undefined {
  const { stdout, stderr } = spawnSync(program, ["-version"], { encoding: "utf8" });
  // The output has a line like `openjdk version "25.0.3"` or `javac 25.0.3`. Java 8 reports itself as 1.8.
  const release = /^(?:\w+ version "|javac )(?:1\.)?(\d+)/m.exec(`${stdout}\n${stderr}`)?.[1];
  return release === undefined ? undefined : Number(release);
}

/**
 * Returns the class path of a directory that holds a `pom.xml`: its compiled `*.java` files and their libraries.
 * Maven downloads the libraries on first use, with the user's own settings.
 * @param directory relative to the project's root, like `moreSources`.
 */
export async function classPathOf(directory: string, moreSources: readonly string[] = []): Promise<string> {
  const absolute = path.resolve(projectRoot, directory);
  const pom = path.join(absolute, "pom.xml");
  const libraries = await resolveLibraries(pom);
  const names = fs.readdirSync(absolute).filter((name) => name.endsWith(".java"));
  if (names.length === 0) return libraries;
  const sources = [
    ...names.sort().map((name) => path.join(absolute, name)),
    ...moreSources.map((file) => path.join(projectRoot, file)),
  ];
  const classes = await cached(`classes-${javaRelease}`, [pom, ...sources], (output) =>
    run("javac", [
      ...shortLivedJvm.map((option) => `-J${option}`),
      ...["--release", `${javaRelease}`, "-proc:none", "-nowarn", "-cp", libraries, "-d", output, ...sources],
    ]),
  );
  return `${classes}${path.delimiter}${libraries}`;
}

async function resolveLibraries(pom: string): Promise<string> {
  const resolve = (): Promise<string> =>
    cached("class-path", [pom], (output) =>
      run("mvn", ["-B", "-q", "-f", pom, `-Dmdep.outputFile=${output}`, "dependency:build-classpath"]),
    );
  const read = (file: string): string => fs.readFileSync(file, "utf8").trim();
  const file = await resolve();
  if (read(file).split(path.delimiter).every(fs.existsSync)) return read(file);
  // Maven's local repository was cleaned after the class path was cached.
  fs.rmSync(file);
  return read(await resolve());
}

/** Builds a file or directory once per content of `inputs`. An interrupted build leaves no result. */
async function cached(
  kind: string,
  inputs: readonly string[],
  build: (output: string) => Promise<void>,
): Promise<string> {
  const hash = createHash("sha256");
  for (const input of inputs) hash.update(fs.readFileSync(input));
  const result = path.join(cacheDirectory, "java", `${kind}-${hash.digest("hex").slice(0, 16)}`);
  if (fs.existsSync(result)) return result;
  fs.mkdirSync(path.dirname(result), { recursive: true });
  const scratch = fs.mkdtempSync(`${result}.`);
  try {
    const output = path.join(scratch, kind);
    await build(output);
    if (!fs.existsSync(result)) fs.renameSync(output, result);
  } finally {
    fs.rmSync(scratch, { recursive: true, force: true });
  }
  return result;
}

async function run(program: string, args: readonly string[]): Promise<void> {
  const env = { MAVEN_OPTS: shortLivedJvm.join(" "), ...process.env };
  try {
    await promisify(execFile)(program, args, { env, maxBuffer: 16 * 1_048_576 });
  } catch (error) {
    const { stdout = "", stderr = "" } = error as { stdout?: string; stderr?: string };
    throw new Error(`${program} failed:\n${`${stdout}${stderr}`.slice(0, 4_000)}`);
  }
}
