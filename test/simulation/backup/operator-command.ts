import { ToolError } from '../../../src/common/base/tool-error.ts';
import type { Runtime } from '../../../src/common/runtime/runtime.ts';
import { type Command, commandNamed, quickArguments } from '../../../src/programs/tools/frame/command.ts';
import { CLUSTER_COMMANDS } from '../../../src/programs/tools/odradek/cluster/cluster-commands.ts';
import type { World } from '../world.ts';
import { TOPIC_COMMANDS } from '../../../src/programs/tools/odradek/topic/topic-commands.ts';
// The commands import these modules when they need them. Virtual time would run on during a real import.
import '../../../src/common/client/admin/metadata-propagation.ts';
import '../../../src/broker/server/wiring/features/running-tier.ts';
import '../../../src/programs/tools/odradek/cluster/points.ts';
import '../../../src/programs/tools/odradek/cluster/restore.ts';
import '../../../src/programs/tools/odradek/cluster/take-over.ts';
import '../../../src/programs/tools/odradek/topic/restore-topic.ts';

const CONFIGS = '/etc/odradek';

export interface CommandResult {
  readonly output: string;
  /** The message with which the command has failed. */
  readonly refusal: string | undefined;
}

/** Runs `odradek cluster <name> <the files of the cluster's nodes> <args>` on a simulated machine. */
export function runClusterCommand(
  runtime: Runtime,
  world: World,
  name: string,
  args: readonly string[],
): Promise<CommandResult> {
  return run(runtime, world, commandNamed(CLUSTER_COMMANDS, name)!, [CONFIGS, ...args]);
}

export function runTopicRestore(
  runtime: Runtime,
  world: World,
  topic: string,
  args: readonly string[],
): Promise<CommandResult> {
  return run(runtime, world, commandNamed(TOPIC_COMMANDS, 'restore')!, [topic, CONFIGS, ...args]);
}

async function run(runtime: Runtime, world: World, command: Command, args: string[]): Promise<CommandResult> {
  runtime.disk.makeDirectorySync(CONFIGS);
  for (const { id, properties } of world.nodes) {
    const lines = Array.from(properties, ([key, value]) => `${key}=${value}\n`);
    runtime.disk.replaceFileSync(`${CONFIGS}/${id}.properties`, Buffer.from(lines.join('')));
  }
  let output = '';
  const context = {
    runtime,
    workingDirectory: '/',
    hostName: 'operator',
    environment: {},
    terminal: false,
    print: (line: string) => void (output += `${line}\n`),
    complain: (line: string) => world.note(`the command: ${line}`),
  };
  try {
    await command.run(context, quickArguments(command, args) as never, () => {});
    return { output, refusal: undefined };
  } catch (error) {
    if (!(error instanceof ToolError)) throw error;
    return { output, refusal: error.message };
  }
}
