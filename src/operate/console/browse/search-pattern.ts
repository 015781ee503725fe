import { CommandFault } from "../../../prod/platform/process/command-fault.ts";

const searchCharsMax = 200;
const jsonPunctuation = /[{}[\]:,]/;

/**
 * Matches text as the console displays it: in any case, composed or decomposed, and with any white space. A row
 * collapses the white space of its data, and the JSON view adds some next to punctuation.
 * @returns undefined for a blank text. @throws CommandFault bad-arguments
 */
export function searchPattern(search: string): RegExp | undefined {
  if (search.length > searchCharsMax)
    throw new CommandFault("bad-arguments", `Search for at most ${searchCharsMax} characters.`);
  const typed = search.trim();
  if (typed === "") return undefined;
  // Normalizing the data instead would take quadratic time on a long run of combining marks.
  const source = typed.normalize("NFC").replace(/(\s+)|.\p{M}*/gsu, (part, space, at, whole: string) => {
    if (space !== undefined)
      return jsonPunctuation.test(whole.charAt(at - 1) + whole.charAt(at + part.length)) ? "\\s*" : "\\s+";
    return anyOf(part, part.normalize("NFD"));
  });
  return new RegExp(typed === typed.normalize("NFC") ? source : `${source}|${RegExp.escape(typed)}`, "iu");
}

const anyOf = (one: string, other: string): string =>
  one === other ? RegExp.escape(one) : `(?:${RegExp.escape(one)}|${RegExp.escape(other)})`;
