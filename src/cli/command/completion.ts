import { Argument, Command, type Command as Syntax } from "commander";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { runCommander } from "./commander.ts";
import type { CommandTable } from "./table.ts";

/** What may follow some words of a command line. */
interface Choices {
  /** The words so far, without the program's name; "" at the top level. */
  readonly path: string;
  /** Subcommands, and the allowed values of arguments. */
  readonly words: readonly string[];
  readonly flags: readonly string[];
  /** The flags that take a value, with the allowed values. An empty list means a file or any text. */
  readonly values: readonly (readonly [flag: string, allowed: readonly string[]])[];
}

function choicesOf(path: string, syntax: Syntax): readonly Choices[] {
  const names = (command: Syntax): readonly string[] => [command.name(), ...command.aliases()];
  const own: Choices = {
    path,
    words: [
      ...syntax.commands.flatMap(names),
      ...syntax.registeredArguments.flatMap(({ argChoices = [] }) => argChoices),
    ],
    flags: [...syntax.options.flatMap(({ long }) => long ?? []), "--help"],
    values: syntax.options.flatMap(({ long, required, argChoices = [] }) =>
      long !== undefined && required ? [[long, argChoices] as const] : [],
    ),
  };
  const below = syntax.commands.flatMap((one) =>
    names(one).flatMap((name) => choicesOf(`${path} ${name}`, one)),
  );
  return [own, ...below];
}

async function allChoices({ commands }: CommandTable): Promise<readonly Choices[]> {
  const words = commands.map(({ name }) => name);
  const all: Choices[] = [{ path: "", words, flags: ["--help", "--version"], values: [] }];
  for (const { name, syntax } of commands)
    if (syntax !== undefined) all.push(...choicesOf(name, await syntax()));
  return all;
}

/**
 * A function for bash and zsh. It takes the words before the cursor and the word at it, and sets `offer` to
 * the candidates, or to nothing where a file or free text is expected.
 */
function offerFunction(name: string, all: readonly Choices[]): string {
  const paths = all.flatMap(({ path }) => (path === "" ? [] : `" ${path}"`));
  const cases = all.map(({ path, words, flags, values }) => {
    const lines = values.map(
      ([flag, allowed]) => `        ${flag}) offer="${allowed.join(" ")}"; return ;;\n`,
    );
    return `    "${path === "" ? "" : ` ${path}`}")
      case $previous in
${lines.join("")}        *) names="${words.join(" ")}" flags="${flags.join(" ")}" ;;
      esac ;;`;
  });
  return `_${name}_offer() {
  local current=$1 at="" previous="" word names flags
  shift
  for word in "$@"; do
    case "$at $word" in
      ${paths.join("|")}) at="$at $word" ;;
    esac
    previous=$word
  done
  case $at in
${cases.join("\n")}
  esac
  case $current in
    -*) offer=$flags ;;
    *) offer=$names ;;
  esac
}
`;
}

const scripts = {
  bash: (name: string, all: readonly Choices[]): string => `${offerFunction(name, all)}
_${name}() {
  local offer current=\${COMP_WORDS[COMP_CWORD]}
  _${name}_offer "$current" "\${COMP_WORDS[@]:1:COMP_CWORD-1}"
  COMPREPLY=($(compgen -W "$offer" -- "$current"))
}
complete -o default -F _${name} ${name}
`,
  zsh: (name: string, all: readonly Choices[]): string => `${offerFunction(name, all)}
_${name}() {
  local offer
  _${name}_offer "\${words[CURRENT]}" "\${(@)words[2,CURRENT-1]}"
  if [[ -n $offer ]]; then compadd -- \${=offer}; else _files; fi
}
compdef _${name} ${name}
`,
  fish: (name: string, all: readonly Choices[]): string => {
    const lines = all.flatMap(({ path, words, flags, values }) => {
      const complete = `complete -c ${name} -n '__${name}_at ${path}'`;
      const options = flags.map((flag) => {
        const allowed = values.find(([one]) => one === flag)?.[1];
        const value =
          allowed === undefined ? "" : allowed.length === 0 ? " -r" : ` -x -a '${allowed.join(" ")}'`;
        return `${complete} -l ${flag.slice(2)}${value}`;
      });
      return words.length === 0 ? options : [`${complete} -f -a '${words.join(" ")}'`, ...options];
    });
    const paths = all.flatMap(({ path }) => (path === "" ? [] : `' ${path}'`));
    return `function __${name}_at
  set -l at ''
  for word in (commandline -opc)[2..]
    contains -- "$at $word" ${paths.join(" ")}; and set at "$at $word"
  end
  test (string trim -- "$at ") = "$argv"
end
${lines.join("\n")}
`;
  },
};

export function completionProgram(): Command {
  return new Command("quorumlog completion")
    .description("Print a script that completes commands and options.")
    .addArgument(new Argument("<shell>", "the shell").choices(Object.keys(scripts)))
    .addHelpText(
      "after",
      `
Add one line to the shell's startup file:
  bash  eval "$(quorumlog completion bash)"
  zsh   eval "$(quorumlog completion zsh)"     (after compinit)
  fish  quorumlog completion fish | source`,
    );
}

/** `quorumlog completion SHELL`. @returns the exit code. */
export async function completionCommand(table: CommandTable, args: readonly string[]): Promise<number> {
  const program = completionProgram();
  const code = runCommander(program, args);
  if (code !== undefined) return code;
  const shell = program.args[0] as keyof typeof scripts;
  process.stdout.write(scripts[shell](table.name, await allChoices(table)));
  return exitCodes.ok;
}
