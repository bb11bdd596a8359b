import type { KafkaConfig } from '../../../../common/config/kafka-config.ts';
import type { ToolContext } from '../../frame/tool-context.ts';

/** `--console` of the commands that start nodes. */
export const CONSOLE_OPTION = {
  type: 'boolean',
  default: false,
  describe: "Also run 'odradek console', the web page, until this command ends",
} as const;

/** Starts the console beside nodes. Its code is loaded only now, and no failure of it reaches the nodes. */
export function runConsoleBeside(context: ToolContext, configs: readonly KafkaConfig[]): void {
  import('../console/console-beside.ts')
    .then(({ startConsoleBeside }) => startConsoleBeside(context, configs))
    .catch((error: Error) => context.complain(`The console was not started: ${error.message}`));
}
