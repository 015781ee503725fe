/** The reference of the `quorumlog` command, from the declarations that also produce its `--help`. */
import { type Command, Help, type Option } from "commander";
import { quorumlogTable } from "#cli/quorumlog-table";
import { configKeys } from "#prod/servers/log/config-keys";
import { code, plain, table } from "./markdown.ts";

type Row = readonly [syntax: string, meaning: string];

const help = new Help();
const sentence = (text: string): string => plain(text).replace(/^./, (letter) => letter.toUpperCase());
const isSame = (a: Row, b: Row): boolean => a[0] === b[0] && a[1] === b[1];
const rowsTable = (title: string, rows: readonly Row[]): string[] =>
  rows.length === 0 ? [] : [table([title, "meaning"], rows)];

/** The flags of a log node, which the reference of the configuration describes. */
const isNodeFlag = ({ long, description }: Option): boolean =>
  configKeys.some(({ flag, doc }) => long === `--${flag}` && description.startsWith(doc));

function rowsOf(command: Command): Row[] {
  return [
    ...command.registeredArguments
      .filter(({ description }) => description !== "")
      .map((argument): Row => [code(argument.name()), plain(help.argumentDescription(argument))]),
    ...command.options
      .filter((option) => !option.hidden && !isNodeFlag(option))
      .map((option): Row => [code(option.flags), plain(help.optionDescription(option))]),
  ];
}

/** @param inherited the options that the section of the parent command lists. */
function sectionsOf(words: readonly string[], command: Command, inherited: readonly Row[]): string[] {
  const children = help.visibleCommands(command).filter((child) => child.name() !== "help");
  const [first = [], ...others] = children.map(rowsOf);
  const shared = first.filter(
    (row) => others.length > 0 && others.every((rows) => rows.some((other) => isSame(row, other))),
  );
  const own = rowsOf(command).filter((row) => !inherited.some((other) => isSame(row, other)));
  return [
    `${"#".repeat(words.length + 1)} ${words.join(" ")}`,
    `${code(`quorumlog ${words.join(" ")} ${command.usage()}`.trim())}`,
    sentence(command.description()),
    ...rowsTable("argument or option", own),
    command.options.some(isNodeFlag)
      ? "It also takes the [flags of a log node](configuration.md#a-log-node)."
      : "",
    ...rowsTable("option of every subcommand", shared),
    ...children.flatMap((child) => sectionsOf([...words, child.name()], child, shared)),
  ].filter((part) => part !== "");
}

export async function commandRegions(): Promise<Record<string, string>> {
  const { commands } = quorumlogTable;
  const sections: string[] = [];
  for (const { name, syntax } of commands) {
    if (syntax === undefined) throw new Error(`The command ${name} does not declare its syntax.`);
    sections.push(...sectionsOf([name], await syntax(), []));
  }
  const index = commands.map(({ name, summary }) => [`[${code(name)}](#${name})`, `${sentence(summary)}.`]);
  return { index: table(["command", "purpose"], index), commands: sections.join("\n\n") };
}
