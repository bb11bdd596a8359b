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

/** The way in which a user has named a cluster. */
export interface NamedCluster {
  readonly bootstrapServer: string;
  readonly commandConfig: string | undefined;
  /** The context that stands for both values above. */
  readonly contextName?: string | undefined;
  /** Nothing names a cluster, so a command without an address reaches this one. */
  readonly isDefault?: boolean;
}

/** Suggests commands for the cluster that the user has asked, with the user's context or file of client settings. */
export function suggestFor({
  bootstrapServer,
  commandConfig,
  contextName,
  isDefault = false,
}: NamedCluster): Suggest {
  return (command, operands, options = {}) => {
    const isOwn = command.startsWith('odradek ');
    const context = isOwn ? contextName : undefined;
    const needsAddress = !isOwn || (context === undefined && !isDefault);
    const address = needsAddress ? [isOwn ? '-b' : '--bootstrap-server', bootstrapServer] : [];
    const given: typeof options = {
      ...options,
      ...(context === undefined ? { 'command-config': commandConfig } : { context }),
    };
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
export function doctorCommandFor(cluster: NamedCluster): string {
  const operands = cluster.contextName === undefined ? [cluster.bootstrapServer] : [];
  return suggestFor({ ...cluster, isDefault: true })('odradek doctor', operands);
}
