import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { combine, javaScriptOf } from "./combine.ts";
import type { EditedFile } from "./type-check.ts";

/** Parts of `dist` that no run needs. */
const omitted = /(\.map|\.d\.ts|[\\/]dist[\\/](\.build|bench|examples))$/;

/** A copy of the compiled program in the system's temporary directory. */
export class Scratch {
  readonly root: string = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-mutant-"));

  /** @param original a built repository. */
  constructor(original: string) {
    // For hundreds of small files, `cpSync` takes a fifth of the CPU time of `cp`.
    for (const name of ["package.json", "dist"]) {
      const filter = (source: string): boolean => !omitted.test(source);
      fs.cpSync(path.join(original, name), path.join(this.root, name), { recursive: true, filter });
    }
    const modules = fs.realpathSync(path.join(original, "node_modules"));
    fs.symlinkSync(modules, path.join(this.root, "node_modules"), "junction");
  }

  /** Applies one edit permanently. The edited source is written too, for inspection. */
  inject({ file, text }: EditedFile): void {
    this.write(file, text);
    this.write(outputOf(file), javaScriptOf(text));
  }

  /** Applies all edits, each behind a switch whose number is its index. @returns those that have a switch. */
  injectSwitched(repository: string, edits: readonly EditedFile[]): Set<number> {
    const numbers = new Set<number>();
    for (const file of new Set(edits.map((edit) => edit.file))) {
      const variants = edits.flatMap((edit, number) =>
        edit.file === file ? { number, code: javaScriptOf(edit.text) } : [],
      );
      const original = javaScriptOf(fs.readFileSync(path.join(repository, file), "utf8"));
      const { code, switched } = combine(original, variants);
      this.write(outputOf(file), code);
      for (const number of switched) numbers.add(number);
    }
    return numbers;
  }

  remove(): void {
    fs.rmSync(this.root, { recursive: true, force: true, maxRetries: 3 });
  }

  private write(file: string, text: string): void {
    fs.mkdirSync(path.dirname(path.join(this.root, file)), { recursive: true });
    fs.writeFileSync(path.join(this.root, file), text);
  }
}

function outputOf(source: string): string {
  return source.replace(/^(src\/)?/, "dist/").replace(/\.ts$/, ".js");
}
