import type { ClusterOptions } from '../../../local-cluster/cluster.ts';
import { LocalCluster } from '../../../local-cluster/local-cluster.ts';
import { RandomFaults } from '../../../local-cluster/random-faults.ts';
import { ControlServer } from '../../../local-cluster/remote/control-server.ts';
import { describeCluster } from '../../../local-cluster/remote/descriptions.ts';
import { streamsOf } from '../../frame/process-streams.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { Janitor } from './janitor.ts';
import { exitCodeOf, UserCommand } from './user-command.ts';

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const;

interface DevSettings {
  readonly options: ClusterOptions;
  /** The command to run, with its arguments; empty if there is none. */
  readonly words: readonly string[];
  readonly seed: number | undefined;
  /** Resolves when the parent of this process has ended. */
  readonly orphaned: Promise<void>;
}

/**
 * Runs a cluster until the command has ended. Without a command, a signal, the end of the parent or `close` over HTTP
 * ends it. Resolves with the exit code when the cluster's files are gone.
 */
export async function runDevCluster(context: ToolContext, settings: DevSettings): Promise<number> {
  const { runtime } = context;
  const { options, words, seed, orphaned } = settings;
  let command: UserCommand | undefined;
  let stopSignal: NodeJS.Signals | undefined;
  const { promise: stopped, resolve: stop } = Promise.withResolvers<void>();
  const onSignal = (signal: NodeJS.Signals): void => {
    stopSignal ??= signal;
    command?.forward(signal);
    stop();
  };
  for (const signal of SIGNALS) process.on(signal, onSignal);
  void orphaned.then(() => (command === undefined ? onSignal('SIGTERM') : command.terminate()));
  // The cluster must still be closed when the reader of the faults has gone.
  process.stderr.on('error', () => {});

  const cluster = await withOptionNames(async () => new LocalCluster(options));
  const janitor = new Janitor(cluster.directory);
  const say = (line: string): void => context.complain(`odradek: ${line}`);
  cluster.showConsoleLink = link => say(`a new link to the console, for one use: ${link}`);
  let server: ControlServer | undefined;
  let faults: RandomFaults | undefined;
  try {
    await withOptionNames(() => cluster.start());
    server = await ControlServer.start(runtime, cluster, stop);
    if (stopSignal !== undefined) return words.length === 0 ? 0 : exitCodeOf(stopSignal);
    if (seed !== undefined) faults = new RandomFaults(runtime, cluster, seed, say);
    const line = JSON.stringify({ ...describeCluster(cluster, server.url), pid: process.pid });
    if (words.length === 0) {
      // A parent that ended before this process could note it has closed its pipe.
      if (await streamsOf(context).write(Buffer.from(`${line}\n`))) await stopped;
      return 0;
    }
    if (cluster.consoleUrl !== undefined) say(`the console is at ${cluster.consoleUrl}`);
    const variables = {
      KAFKA_BOOTSTRAP_SERVERS: cluster.bootstrapServers,
      ...(cluster.registryUrl !== undefined && { SCHEMA_REGISTRY_URL: cluster.registryUrl }),
      // The commands of a test must not reach the cluster of the user's current context.
      ODRADEK_BOOTSTRAP_SERVER: cluster.bootstrapServers,
      ODRADEK_COMMAND_CONFIG: '',
      ODRADEK_CONTROL_URL: server.url,
      ODRADEK_CLUSTER: line,
    };
    command = new UserCommand(context, words, variables, janitor);
    const exitCode = await command.ended;
    if (command.hasExited && stopSignal === undefined && !cluster.hasHadClient) say(noClientAdvice(options));
    return exitCode;
  } finally {
    faults?.stop();
    if (faults !== undefined) say(`faults that struck with --faults ${seed}: ${faults.struck}`);
    await server?.close();
    await cluster.close();
    await janitor.finish();
    for (const signal of SIGNALS) process.off(signal, onSignal);
  }
}

function noClientAdvice({ port, security }: ClusterOptions): string {
  return [
    'no Kafka client connected to the cluster. Let the command read the address from KAFKA_BOOTSTRAP_SERVERS',
    port === 9092 ? '' : ', or add --port 9092 if it connects to localhost:9092',
    security ? '. With --secure it also needs the clientSettings in ODRADEK_CLUSTER' : '',
  ].join('');
}

/** The errors of a cluster name the options of `createCluster`. This gives them the names of the command's options. */
async function withOptionNames<T>(start: () => Promise<T>): Promise<T> {
  try {
    return await start();
  } catch (error) {
    throw new ToolError(
      (error as Error).message
        .replace(/^brokers: /, '--brokers ')
        .replace(/^topics\./, '--topic ')
        .replace(/^port: (.*)/, '--port $1. Choose another port, or 0 for a free one')
        .replace(/^properties: (\S+) .*/, '--override $1: odradek dev sets this key itself. Leave it out'),
    );
  }
}
