import type * as Acorn from "acorn";
import { realModule } from "../internals.ts";
import { scan } from "../modules/scan.ts";

/** The variables that a module reads or writes without declaring them, and without testing them with `typeof`. */
export function freeNames(source: string): string[] {
  const names = new Set(source.match(/[\p{ID_Start}$_][\p{ID_Continue}$]*/gu));
  for (const [, tested = ""] of source.matchAll(/\btypeof[\s(]+([\w$]+)/g)) names.delete(tested);
  names.delete("arguments");
  const program = realModule<typeof Acorn>("acorn").parse(source, {
    ecmaVersion: "latest",
    sourceType: "module",
  });
  for (const node of program.body)
    if (node.type === "ImportDeclaration") for (const { local } of node.specifiers) names.delete(local.name);
  return scan(program, names).references.map(({ name }) => name);
}
