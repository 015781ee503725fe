/** Generates graphs of ES modules with cycles, top-level await, re-exports and errors. */
import seedrandom from "seedrandom";

export type Files = Record<string, string>;

/** Each module `i` exports the constant `ci`, the variable `vi` and the hoisted function `fi`. */
function graph(seed: number, directory: string): Files {
  const random = seedrandom(String(seed));
  const below = (limit: number): number => Math.floor(random() * limit);
  const size = 2 + below(6);
  const cycleRate = [0, 0.1, 0.4][below(3)];
  const awaitRate = [0, 0.3, 0.6][below(3)];
  const files: Files = {};
  for (let i = 0; i < size; i++) {
    const targets = Array.from({ length: size }, (_, j) => ({ j, rank: random() }))
      .filter(({ j }) => random() < (j > i ? 0.55 : cycleRate) && j !== i)
      .sort((a, b) => a.rank - b.rank)
      .map(({ j }) => j);
    const lines: string[] = [];
    const reads: string[] = [];
    for (const j of targets) {
      const from = `from "./${j}.mjs";`;
      if (random() < 0.7) {
        lines.push(`import d${j}, { c${j}, v${j}, f${j} } ${from}`);
        reads.push(`c${j}`, `v${j}`, `d${j}`, `f${j}(depth - 1)`);
      } else {
        lines.push(`import * as n${j} ${from}`);
        reads.push(
          `n${j}.c${j}`,
          `n${j}.v${below(size)}`,
          `n${j}.f${j}(depth - 1)`,
          `Reflect.ownKeys(n${j}).length`,
        );
      }
      if (random() < 0.3) lines.push(`export * ${from}`);
    }
    const probes = reads.map((read) => `attempt(() => ${read})`);
    lines.push(
      `export function f${i}(depth) { return depth < 0 ? ++v${i} : [${probes}]; }`,
      `log(${i}, "starts", f${i}(1));`,
      `export let v${i} = 0;`,
      `Promise.resolve().then(() => log(${i}, "tick 1")).then(() => log(${i}, "tick 2"));`,
    );
    while (random() < awaitRate) {
      const waits = ["await 0;", "await pause();", "for await (const _ of [1]);"];
      lines.push(waits[below(3)], `log(${i}, "resumes");`);
    }
    if (random() < 0.1) lines.push(`throw new Error("in ${i}");`);
    lines.push(`export const c${i} = "c";`, `export default "d";`, `log(${i}, "ends", f${i}(0));`);
    files[`${directory}/${i}.mjs`] = lines.join("\n");
  }
  return files;
}

/** This loader of Node.js (26.15) lets `import()` succeed for a member of a cycle that failed, against ECMA-262. */
const importsFailedCycles = process
  .binding("natives")
  ["internal/modules/run_main"].includes("importForEntryPoint");

/** A program that imports one graph per seed, each from two of its modules, and prints all that happens. */
export function graphProgram(seeds: readonly number[]): Files {
  const main = `
    const settle = () => new Promise((resolve) => setImmediate(resolve));
    const paused = [];
    let lines = [];
    globalThis.log = (...values) => lines.push(JSON.stringify(values));
    globalThis.pause = () => new Promise((resolve) => paused.push(resolve));
    globalThis.attempt = (read) => { try { return read(); } catch (error) { return error.name; } };
    for (const seed of ${JSON.stringify(seeds)}) {
      for (const root of [0, 1]) {
        let result;
        import(\`./\${seed}/\${root}.mjs\`).then((all) => { result = { ...all }; }, (error) => { result = error.message; });
        while (await settle(), result === undefined || paused.length > 0) paused.shift()?.();
        log(result);
        if (${importsFailedCycles} && typeof result === "string") break;
      }
      for (const line of lines) console.log(seed, line);
      lines = [];
    }`;
  return Object.assign({ "main.mjs": main }, ...seeds.map((seed) => graph(seed, String(seed))));
}
