import { escapeControl } from '../runtime/escape-control.ts';
import { ADMIN_OPTIONS, type AdminArguments } from '../tools/frame/with-cluster.ts';

/**
 * Writes a command that a user can paste into a shell: `suggest('odradek txn terminate', [id])`. Options without a value
 * are left out.
 */
export type Suggest = (
  command: string,
  operands: readonly (string | number | bigint)[],
  options?: Readonly<Record<string, string | undefined>>,
) => string;

/** Suggests commands for the cluster that the user has asked, with the user's file of client settings. */
export function suggestFor({ bootstrapServer, commandConfig }: AdminArguments): Suggest {
  return (command, operands, options = {}) => {
    const isOwn = command.startsWith('odradek ');
    const isDefault = isOwn && bootstrapServer === ADMIN_OPTIONS['bootstrap-server'].default;
    const address = isDefault ? [] : [isOwn ? '-b' : '--bootstrap-server', bootstrapServer];
    const flags = Object.entries({ ...options, 'command-config': commandConfig }).flatMap(([name, value]) => {
      if (value === undefined) return [];
      return value.startsWith('-') ? [`--${name}=${value}`] : [`--${name}`, value];
    });
    const words = operands.map(String);
    // A name that starts with a dash would be read as an option.
    const all = words.some(word => word.startsWith('-'))
      ? [...flags, ...address, '--', ...words]
      : [...words, ...flags, ...address];
    return [command, ...all.map(shellWord)].join(' ');
  };
}

/** `text` as one word of a shell. Control characters need the `$'...'` of bash, zsh and ksh. */
export function shellWord(text: string): string {
  if (/^[\w@%+:,./-][\w@%+=:,./-]*$/.test(text)) return text;
  if (escapeControl(text) === text) return `'${text.replaceAll("'", "'\\''")}'`;
  const escaped = Array.from(text, character => {
    const isPlain = escapeControl(character) === character && !"'\\!".includes(character);
    return isPlain ? character : Buffer.from(character).toString('hex').replace(/../g, '\\x$&');
  });
  return `$'${escaped.join('')}'`;
}
