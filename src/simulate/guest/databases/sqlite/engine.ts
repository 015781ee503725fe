/**
 * One instance of the SQLite project's WebAssembly build. The JavaScript of its package is not used: it starts
 * asynchronously, whereas the drivers open a database synchronously.
 */
import type { CApi, Pointer, SqlValue } from "./c-api.ts";

interface Memory {
  readonly buffer: ArrayBuffer;
  grow(pages: number): void;
}

interface Table {
  grow(count: number, entry: unknown): number;
}

declare const WebAssembly: {
  Module: new (bytes: Uint8Array) => object;
  Instance: new (module: object, imports: object) => { exports: Record<string, unknown> };
  Memory: new (pages: { initial: number; maximum: number }) => Memory;
};

/** The result, then the parameters: `v` is void, `i` has 32 bits and `j` has 64. */
type Signature = `${"v" | "i"}(${string})`;

const pageBytes = 65_536;
const pagesMin = 128;
const pagesMax = 32_768;
/** As the destructor of a text or blob, it makes SQLite copy the bytes. */
const transient = -1;
const storageClasses = { integer: 1, float: 2, text: 3, blob: 4 } as const;
const adapters = new Map<Signature, object>();

/** A module that exports its only import, because a table accepts only WebAssembly functions. */
function compileAdapter(signature: Signature): object {
  const sized = (items: number[]): number[] => [items.length, ...items];
  const types = (letters: string): number[] =>
    sized([...letters].map((type) => (type === "j" ? 0x7e : 0x7f)));
  const header = [0, 0x61, 0x73, 0x6d, 1, 0, 0, 0];
  const type = [1, 0x60, ...types(signature.slice(2, -1)), ...types(signature[0] === "v" ? "" : "i")];
  // The import and the export have empty names.
  const sections = [1, ...sized(type), 2, ...sized([1, 0, 0, 0, 0]), 7, ...sized([1, 0, 0, 0])];
  return new WebAssembly.Module(Uint8Array.from([...header, ...sections]));
}

export class Engine {
  readonly api: CApi;
  readonly #memory = new WebAssembly.Memory({ initial: pagesMin, maximum: pagesMax });
  readonly #table: Table;
  #heap = Buffer.from(this.#memory.buffer);
  #codeNames: Map<unknown, string> | undefined;

  constructor(module: object) {
    const imports = new Proxy(this.#systemCalls(), {
      get: (known, name: string) =>
        known[name] ??
        (() => {
          throw new Error(`SQLite called ${name}, which is not simulated. Use the default VFS.`);
        }),
    });
    const { exports } = new WebAssembly.Instance(module, { env: imports, wasi_snapshot_preview1: imports });
    const functions = Object.entries(exports).filter(([name]) => name.startsWith("sqlite3"));
    this.api = Object.fromEntries(
      functions.map(([name, call]) => [name.replace(/^sqlite3_?/, ""), call]),
    ) as CApi;
    this.#table = exports["__indirect_function_table"] as Table;
    (exports["__wasm_call_ctors"] as () => void)();
    this.api.initialize();
  }

  /** Any allocation may invalidate the result. */
  view(at: Pointer, length: number): Buffer {
    return this.#heap.subarray(at, at + length);
  }

  /** @param index counts words of 32 bits. */
  word(at: Pointer, index = 0): number {
    return this.#heap.readInt32LE(at + 4 * index);
  }

  setWords(at: Pointer, ...words: number[]): void {
    for (const [index, word] of words.entries()) this.#heap.writeInt32LE(word, at + 4 * index);
  }

  text(at: Pointer): string {
    return this.#heap.toString("utf8", at, this.#heap.indexOf(0, at));
  }

  textOrNull(at: Pointer): string | null {
    return at === 0 ? null : this.text(at);
  }

  /** The memory is zeroed. */
  allocate(bytes: number): Pointer {
    const at = this.api.malloc(bytes);
    if (at === 0) throw new RangeError("SQLite has used up its 2 GiB of memory.");
    this.#heap.fill(0, at, at + bytes);
    return at;
  }

  struct(...words: number[]): Pointer {
    const at = this.allocate(4 * words.length);
    this.setWords(at, ...words);
    return at;
  }

  /** Allocates a copy that is followed by a zero. */
  copyIn(data: string | Uint8Array): Pointer {
    const length = Buffer.byteLength(data);
    const at = this.allocate(length + 1);
    if (typeof data === "string") this.#heap.write(data, at, length);
    else this.#heap.set(data, at);
    return at;
  }

  /** Copies memory that SQLite has allocated for the caller, and frees it. */
  take(at: Pointer, length: number): Uint8Array {
    return this.#freeing(at, () => new Uint8Array(this.view(at, length)));
  }

  withCopy<Result>(data: string | Uint8Array, use: (at: Pointer) => Result): Result {
    return this.#freeing(this.copyIn(data), use);
  }

  /** Calls a function that has up to two output parameters, which are adjacent. */
  withOutputs(
    call: (first: Pointer, second: Pointer) => number,
  ): [result: number, first: number, second: number] {
    return this.#freeing(this.allocate(8), (at) => [call(at, at + 4), this.word(at), this.word(at, 1)]);
  }

  /** @returns a function pointer. Its result is 0, which is SQLITE_OK, if `call` returns nothing. */
  callback(signature: Signature, call: (...args: number[]) => unknown): Pointer {
    const adapter = adapters.getOrInsertComputed(signature, () => compileAdapter(signature));
    const imported = signature.includes("j") ? (...args: unknown[]) => call(...args.map(Number)) : call;
    return this.#table.grow(1, new WebAssembly.Instance(adapter, { "": { "": imported } }).exports[""]);
  }

  /** Reads an `sqlite3_value`. */
  value(at: Pointer): SqlValue {
    const { api } = this;
    switch (api.value_type(at)) {
      case storageClasses.integer:
        return api.value_int64(at);
      case storageClasses.float:
        return api.value_double(at);
      case storageClasses.text:
        return this.view(api.value_text(at), api.value_bytes(at)).toString();
      case storageClasses.blob:
        return new Uint8Array(this.view(api.value_blob(at), api.value_bytes(at)));
      default:
        return null;
    }
  }

  values(count: number, array: Pointer): SqlValue[] {
    return Array.from({ length: count }, (_, index) => this.value(this.word(array, index)));
  }

  /** Calls the `sqlite3_bind_` or `sqlite3_result_` function for the type of `value`. */
  pass(family: "bind" | "result", target: readonly number[], value: SqlValue): number {
    const { api } = this;
    if (value === null) return api[`${family}_null`](...target);
    if (typeof value === "bigint") return api[`${family}_int64`](...target, value);
    if (typeof value === "number") return api[`${family}_double`](...target, value);
    const call = api[`${family}_${typeof value === "string" ? "text" : "blob"}`];
    return this.withCopy(value, (at) => call(...target, at, Buffer.byteLength(value), transient));
  }

  /** Such as `SQLITE_BUSY_SNAPSHOT`. */
  codeName(code: number): string {
    this.#codeNames ??= new Map(
      Object.entries(JSON.parse(this.text(this.api._wasm_enum_json())).resultCodes).map(([name, value]) => [
        value,
        name,
      ]),
    );
    return this.#codeNames.get(code) ?? `UNKNOWN_SQLITE_ERROR_${code}`;
  }

  #freeing<Result>(at: Pointer, use: (at: Pointer) => Result): Result {
    try {
      return use(at);
    } finally {
      this.api.free(at);
    }
  }

  /** What the C library needs apart from files, the time and randomness, which come from the VFS. */
  #systemCalls(): Record<string, unknown> {
    return {
      memory: this.#memory,
      emscripten_get_heap_max: () => pagesMax * pageBytes,
      emscripten_resize_heap: (bytes: number): boolean => {
        const pages = Math.ceil((bytes >>> 0) / pageBytes);
        if (pages > pagesMax) return false;
        this.#memory.grow(Math.min(pagesMax, pages + pagesMin) - this.#heap.length / pageBytes);
        this.#heap = Buffer.from(this.#memory.buffer);
        return true;
      },
      environ_sizes_get: (count: Pointer, bytes: Pointer): void => {
        this.setWords(count, 0);
        this.setWords(bytes, 0);
      },
      environ_get: () => 0,
      _tzset_js: () => 0,
      _localtime_js: (seconds: bigint, fields: Pointer): void => {
        const date = new Date(Number(seconds) * 1_000);
        const time = [date.getSeconds(), date.getMinutes(), date.getHours()];
        this.setWords(fields, ...time, date.getDate(), date.getMonth(), date.getFullYear() - 1_900);
      },
    };
  }
}
