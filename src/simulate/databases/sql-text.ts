/** Shortens SQL so that its tables and conditions remain. */

/** A shorter list is shown in full. */
const listCharsMax = 40;
/** A longer statement is a script or a bulk insert, whose start is enough. */
const sqlCharsMax = 50_000;
const token = /'(?:[^']|'')*'?|"[^"]*"?|\w+|\s+|./gs;
const startsList = /^(select|returning|values)$/i;
const endsList = /^(from|into|where|on|returning|union|intersect|except|order|limit|;)$/i;

interface Level {
  /** What precedes the open list. */
  text: string;
  /** The items of the open list, without their commas. */
  list: string[] | undefined;
}

/** On one line. A long list of columns or values keeps its first item, and those with a query of their own. */
export function abridgedSql(sql: string): string {
  const outer: Level[] = [];
  let level: Level = { text: "", list: undefined };
  const append = (text: string): void => {
    if (level.list === undefined) level.text += text;
    else level.list.push(`${level.list.pop()}${text}`);
  };
  const endList = (): string => {
    level.text += abridgedList(level.list ?? []);
    level.list = undefined;
    return level.text;
  };
  const close = (end: string): void => {
    const text = endList();
    level = outer.pop() ?? level;
    append(`(${text}${end}`);
  };
  for (const [word] of sql.trim().slice(0, sqlCharsMax).replace(/\s+/g, " ").matchAll(token)) {
    if (word === "(") {
      const before = (level.list?.at(-1) ?? level.text).slice(-100);
      const isList =
        /(^|[ (])(into \S+|in) ?$/i.test(before) || /^values ?$/i.test(`${level.text.slice(-6)}${before}`);
      outer.push(level);
      level = { text: "", list: isList ? [""] : undefined };
    } else if (word === ")" && outer.length > 0) close(word);
    else if (word === "," && level.list !== undefined) level.list.push("");
    else {
      if (endsList.test(word) || startsList.test(word)) endList();
      append(word);
      if (startsList.test(word)) level.list = [""];
    }
  }
  while (outer.length > 0) close("");
  return endList();
}

function abridgedList(items: readonly string[]): string {
  const whole = items.join(",");
  if (whole.length <= listCharsMax) return whole;
  const kept = items.map((item, i) => (i === 0 || /\(select /i.test(item) ? item.trimEnd() : " …"));
  const text = kept.filter((item, i) => item !== " …" || kept[i - 1] !== item).join(",");
  return whole.endsWith(" ") ? `${text} ` : text;
}
