import { DEFAULT_BOOTSTRAP_SERVER } from '../../common/client/connection/bootstrap-servers.ts';
import { shellWord } from '../../common/runtime/shell-word.ts';

/**
 * Writes a command that a user can paste into a shell: `suggest('odradek txn terminate', [id])`. An option may be a
 * flag (`true`) or have several values. Options without a value are left out.
 */
export type Suggest = (
  command: string,
  operands: readonly (string | number | bigint)[],
  options?: Readonly<Record<string, string | readonly string[] | true | undefined>>,
) => string;

/** Suggests commands for the cluster that the user has asked, with the user's file of client settings. */
export function suggestFor({
  bootstrapServer,
  commandConfig,
}: {
  readonly bootstrapServer: string;
  readonly commandConfig: string | undefined;
}): Suggest {
  return (command, operands, options = {}) => {
    const isOwn = command.startsWith('odradek ');
    const isDefault = isOwn && bootstrapServer === DEFAULT_BOOTSTRAP_SERVER;
    const address = isDefault ? [] : [isOwn ? '-b' : '--bootstrap-server', bootstrapServer];
    const given: typeof options = { ...options, 'command-config': commandConfig };
    const flags = Object.entries(given).flatMap(([name, value]) => {
      if (value === undefined) return [];
      if (value === true) return [`--${name}`];
      return [value]
        .flat()
        .flatMap(each => (each.startsWith('-') ? [`--${name}=${each}`] : [`--${name}`, each]));
    });
    const words = operands.map(String);
    // A name that starts with a dash would be read as an option.
    const all = words.some(word => word.startsWith('-'))
      ? [...flags, ...address, '--', ...words]
      : [...words, ...flags, ...address];
    return [command, ...all.map(shellWord)].join(' ');
  };
}

/** `odradek doctor` takes its addresses as an operand. */
export function doctorCommandFor({
  bootstrapServer,
  commandConfig,
}: Parameters<typeof suggestFor>[0]): string {
  return suggestFor({ bootstrapServer: DEFAULT_BOOTSTRAP_SERVER, commandConfig })('odradek doctor', [
    bootstrapServer,
  ]);
}
