import { ConsoleServer } from '../../../console/console-server.ts';
import type { ConsoleSettings } from '../../../console/console-settings.ts';
import { formatHostAndPort } from '../../../config/listeners.ts';
import { NodeWebServer } from '../../../runtime/node/node-web-server.ts';
import { suggestFor } from '../../frame/suggested-command.ts';
import { bytesText } from '../../frame/text-table.ts';

/** The file that the shown commands name where users log in: each user has a file with the own login. */
const OWN_PROPERTIES = 'client.properties';

/** Starts a console on this machine's network. `commandConfig` is the file that the shown commands are to name. */
export function startConsole(
  settings: Omit<ConsoleSettings, 'writeCommand' | 'bytesText'>,
  commandConfig?: string,
): Promise<ConsoleServer> {
  const writeCommand = suggestFor({
    bootstrapServer: settings.bootstrap.map(formatHostAndPort).join(','),
    commandConfig: settings.mechanisms.length > 0 ? OWN_PROPERTIES : commandConfig,
  });
  return ConsoleServer.start(new NodeWebServer(), { ...settings, writeCommand, bytesText });
}
