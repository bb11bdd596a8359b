import { ADMIN_OPTIONS, type AdminArguments } from './with-cluster.ts';
import { shellWord } from '../../runtime/shell-word.ts';
import type { WriteCommand } from '../../console/console-settings.ts';

/** Suggests commands for the cluster that the user has asked, with the user's file of client settings. */
export function suggestFor({ bootstrapServer, commandConfig }: AdminArguments): WriteCommand {
  return (command, operands, options = {}) => {
    const isOwn = command.startsWith('odradek ');
    const isDefault = isOwn && bootstrapServer === ADMIN_OPTIONS['bootstrap-server'].default;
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
