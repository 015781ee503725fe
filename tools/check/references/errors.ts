/** The reference of error codes, from the doc comment of each code. */
import { code, table } from "./markdown.ts";

/** The file that declares the codes of each error class, and the name of that declaration. */
const declarations = {
  LogError: ["src/core/base/errors.ts", "faultCodes"],
  EventFault: ["src/core/events/fault.ts", "EventFaultCode"],
  QueueFault: ["src/core/queue/fault.ts", "QueueFaultCode"],
  LockFault: ["src/core/lock/fault.ts", "LockFaultCode"],
  StreamFault: ["src/core/stream/fault.ts", "StreamFaultCode"],
  LedgerFault: ["src/core/ledger/fault.ts", "LedgerFaultCode"],
  BackupFault: ["src/core/backup/fault.ts", "BackupFaultCode"],
} as const;

/** A member of a union or a key of an object, on its own line, after its doc comment if it has one. */
const member = /^(?: *\/\*\*((?:(?!\*\/)[\s\S])*)\*\/\n)? +(?:\| )?"?([a-z][a-z-]*)"?/gm;

/**
 * @returns each code of a declaration, with its meaning.
 * @throws Error if the declaration is missing, or a code has no doc comment.
 */
export function codesOf(source: string, name: string): [code: string, meaning: string][] {
  const declaration = new RegExp(`^export \\w+ ${name} =.*\\n([\\s\\S]*?;)$`, "m").exec(source)?.[1];
  if (declaration === undefined) throw new Error(`${name} is not declared.`);
  return [...declaration.matchAll(member)].map(([, comment, found = ""]) => {
    if (comment === undefined) throw new Error(`The code ${found} of ${name} has no doc comment.`);
    return [found, comment.replace(/\s*\n *\*? */g, " ").trim()];
  });
}

export function errorRegions(read: (file: string) => string): Record<string, string> {
  const sections = Object.entries(declarations).map(([errorClass, [file, name]]) => {
    const rows = codesOf(read(file), name).toSorted(([a], [b]) => (a < b ? -1 : 1));
    const cells = rows.map(([found, meaning]) => [code(found), meaning]);
    return [errorClass, table(["code", "meaning"], cells)];
  });
  return Object.fromEntries(sections);
}
