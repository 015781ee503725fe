import { Load } from "./load.ts";

/** The heavy client has its own process, so that its memory is known and it cannot stall the others. */
const load = new Load();

process.on("disconnect", () => process.exit());
process.on("message", ([method, ...args]: [keyof Load, ...unknown[]]) => {
  (Reflect.apply(load[method], load, args) as Promise<unknown>).then(
    // JSON has no Infinity.
    (value) => process.send?.(value === Number.POSITIVE_INFINITY ? { isInfinite: true } : { value }),
    (error: Error) => process.send?.({ error: `${method}: ${error.message}` }),
  );
});
process.send?.({});
