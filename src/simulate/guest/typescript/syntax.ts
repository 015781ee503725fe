import { realModule } from "../internals.ts";

type Token = { readonly start: number; readonly end: number; readonly isType: boolean };
type Parser = { parse(text: string, jsx: boolean, typeScript: boolean, flow: boolean): { tokens: Token[] } };

const candidates =
  /\b(?:namespace|module)\s+[\w$.]+\s*\{|(?<!\* )(?<![\w"'])@[\w$(]|\baccessor\s|\busing\s+[\w$]+\s*[=:o]/;

/** Finds syntax that does not run once its types are removed. */
export function findCompiledSyntax(
  text: string,
): { readonly name: string; readonly start: number } | undefined {
  if (!candidates.test(text)) return undefined;
  const { tokens } = realModule<Parser>("sucrase/dist/parser").parse(text, false, true, false);
  const words = tokens.map(({ start, end }) => text.slice(start, end));
  for (const [i, { start, end }] of tokens.entries()) {
    const word = words[i];
    // The text of a template is a token too.
    if (word === "@" && !/^(`|\$\{)$/.test(words[i + 1] ?? "")) return { name: "A decorator", start };
    const isKeyword =
      (word === "using" || word === "accessor") && /^ +(?!(?:of|in|as) )[\w$#]/.test(text.slice(end));
    if (isKeyword) return { name: `The keyword \`${word}\``, start };
  }
  const start = valueNamespace(tokens, words);
  return start < 0 ? undefined : { name: "A namespace with values", start };
}

/**
 * Sucrase silently removes every namespace, and marks its tokens as types.
 * @returns the position of one that is not ambient and holds a value, or -1.
 */
function valueNamespace(tokens: readonly Token[], words: readonly string[]): number {
  const open: { readonly start: number; readonly kind: "namespace" | "other" }[] = [];
  let head: number | undefined;
  for (const [i, { start, isType }] of tokens.entries()) {
    const [previous = "", word = "", next = ""] = [words[i - 1], words[i], words[i + 1]];
    const isVisible =
      open.every(({ kind }) => kind === "namespace") &&
      !words.slice(Math.max(0, i - 2), i).includes("declare");
    const isDeclaration = isType && isVisible && !/^[<,]$/.test(previous) && /^[\w$[{]/.test(next);
    if (isDeclaration && /^(?:namespace|module)$/.test(word)) head = start;
    else if (isDeclaration && open.length > 0 && /^(?:class|const|enum|function|let|var)$/.test(word))
      return open[0]?.start ?? start;
    else if (word === "{" || word === "${") {
      open.push({ start: head ?? start, kind: head === undefined ? "other" : "namespace" });
      head = undefined;
    } else if (word === "}") open.pop();
  }
  return -1;
}
