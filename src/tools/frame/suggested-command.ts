import { ADMIN_OPTIONS, type AdminArguments } from './with-cluster.ts';
import { shellWord } from '../../runtime/shell-word.ts';
import type { Suggest } from '../../findings/suggest.ts';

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
