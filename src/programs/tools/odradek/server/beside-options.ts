import type { KafkaConfig } from '../../../../common/config/kafka-config.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import type { ServersBeside } from '../console/servers-beside.ts';

/** `--console` and `--registry` of the commands that start nodes. */
export const BESIDE_OPTIONS = {
  console: {
    type: 'boolean',
    default: false,
    describe: "Also run 'odradek console', the web page, until this command ends",
  },
  registry: {
    type: 'boolean',
    default: false,
    describe: "Also run 'odradek registry', the schema registry, until this command ends",
  },
} as const;

/** Starts the wanted servers beside nodes. Their code is loaded only now, and no failure of it reaches the nodes. */
export function runBeside(
  context: ToolContext,
  configs: readonly KafkaConfig[],
  wanted: ServersBeside,
): void {
  if (!wanted.console && !wanted.registry) return;
  import('../console/servers-beside.ts')
    .then(({ startBeside }) => startBeside(context, configs, wanted))
    .catch((error: Error) =>
      context.complain(`The ${wanted.console ? 'console' : 'registry'} was not started: ${error.message}`),
    );
}
