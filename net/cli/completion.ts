/** Generates shell completion scripts from the command table. */
import { UsageError } from "../common/usage_error.ts";
import { type Command, command, EXIT } from "./command.ts";
import { durationAlias, shownChoices } from "../options/option_spec.ts";

const SCRIPTS = { bash: bashScript, zsh: zshScript, fish: fishScript };

/**
 * @param commands returns all commands. It is a function because the list includes the `completion` command
 * itself.
 */
export function completionCommand(commands: () => readonly Command[]): Command {
  return command({
    name: "completion",
    summary: "print a shell completion script",
    args: [{ name: "<shell>", help: "bash, zsh or fish", choices: Object.keys(SCRIPTS) }],
    options: [],
    notes: "Load the script from your shell's startup file. In zsh, load it after compinit.",
    examples: [
      "source <(walraft completion bash)",
      "source <(walraft completion zsh)",
      "walraft completion fish > ~/.config/fish/completions/walraft.fish",
    ],
    endsWithReader: true,
    read({ shell }) {
      if (Object.hasOwn(SCRIPTS, shell)) return shell as keyof typeof SCRIPTS;
      throw new UsageError(`Cannot generate completions for "${shell}": specify bash, zsh or fish`);
    },
    run(shell, { output }) {
      output.stdout(SCRIPTS[shell](byFirstWord(commands())));
      return Promise.resolve(EXIT.ok);
    },
  });
}

/** The part of a command that completion uses. */
type Completed = Pick<Command, "name" | "summary" | "args" | "options">;

/** Merges commands such as `files list` and `files extract` into one, whose first argument is the second word. */
function byFirstWord(commands: readonly Command[]): Completed[] {
  return [...Map.groupBy(commands, ({ name }) => name.split(" ")[0]!)].map(([name, members]) => {
    if (members[0]!.name === name) return members[0]!;
    const choices = members.map((each) => each.name.slice(name.length + 1));
    const options = new Map(members.flatMap((each) => each.options).map((spec) => [spec.name, spec]));
    const summary = `${choices.join(", ")} ${name}`;
    return {
      name,
      summary,
      args: [{ name: "<action>", help: summary, choices }],
      options: [...options.values()],
    };
  });
}

interface Flag {
  readonly name: string;
  readonly help: string;
  readonly takesValue: boolean;
  readonly choices: readonly string[];
}

function flagsOf({ options }: Completed): Flag[] {
  const flags = options.filter(({ isHidden }) => isHidden !== true).map((spec) => ({
    name: (durationAlias(spec) ?? spec).name,
    help: spec.help,
    takesValue: spec.kind !== "boolean",
    choices: shownChoices(spec),
  }));
  return [...flags, { name: "help", help: "print help", takesValue: false, choices: [] }];
}

/**
 * Returns the shell code that the bash and zsh scripts share. The code takes the command name, the previous
 * word and the current word. The command name is empty while the user is still typing it. The code stores the
 * candidates in `found`. If there are no candidates, the shell completes file names.
 */
function candidates(commands: readonly Completed[]): string {
  const names = commands.map(({ name }) => name).join(" ");
  const cases = commands.flatMap((each) => {
    const flags = flagsOf(each);
    const first = each.args[0]?.choices;
    return [
      `${each.name}:*:-*) found="${flags.map(({ name }) => `--${name}`).join(" ")}" ;;`,
      ...flags.filter(({ choices }) => choices.length > 0)
        .map(({ name, choices }) => `${each.name}:--${name}:*) found="${choices.join(" ")}" ;;`),
      ...first === undefined ? [] : [`${each.name}:${each.name}:*) found="${first.join(" ")}" ;;`],
    ];
  });
  const lines = [
    `:*:-*) found="--help --version" ;;`,
    `:* | help:help:*) found="${names} help" ;;`,
    ...cases,
  ];
  return `  case "$name:$previous:$current" in\n${lines.map((line) => `    ${line}\n`).join("")}  esac`;
}

function bashScript(commands: readonly Completed[]): string {
  return `_walraft() {
  local name="" previous="\${COMP_WORDS[COMP_CWORD-1]}" current="\${COMP_WORDS[COMP_CWORD]}" found=""
  if [ "$COMP_CWORD" -gt 1 ]; then name="\${COMP_WORDS[1]}"; fi
${candidates(commands)}
  COMPREPLY=($(compgen -W "$found" -- "$current"))
}
complete -o default -F _walraft walraft
`;
}

function zshScript(commands: readonly Completed[]): string {
  return `_walraft() {
  local name="" previous="\${words[CURRENT-1]}" current="\${words[CURRENT]}" found=""
  if (( CURRENT > 2 )); then name="\${words[2]}"; fi
${candidates(commands)}
  if [[ -n $found ]]; then compadd -- \${=found}; else _files; fi
}
compdef _walraft walraft
`;
}

function fishScript(commands: readonly Completed[]): string {
  const quote = (text: string): string => `'${text.replace(/['\\]/g, "\\$&")}'`;
  const lines = commands.flatMap((each) => {
    const within = `-n '__walraft_command ${each.name}'`;
    const first = each.args[0]?.choices;
    return [
      `-f -n __fish_use_subcommand -a ${each.name} -d ${quote(each.summary)}`,
      ...first === undefined ? [] : [`-f ${within} -a ${quote(first.join(" "))}`],
      ...flagsOf(each).map(({ name, help, takesValue, choices }) => {
        const value = choices.length > 0 ? ` -x -a ${quote(choices.join(" "))}` : takesValue ? " -r" : "";
        return `${within} -l ${name}${value} -d ${quote(help)}`;
      }),
    ];
  });
  return `function __walraft_command
  set -l words (commandline -opc)
  test "$words[2]" = $argv[1]
end
${lines.map((line) => `complete -c walraft ${line}\n`).join("")}`;
}
