import type { ClusterOptions } from '../../../local-cluster/cluster.ts';
import { command } from '../../frame/command.ts';
import { keyValues, OVERRIDE_OPTION } from '../../frame/key-values.ts';
import { ToolError } from '../../frame/tool-context.ts';
import { whenParentEnds } from './parent-watch.ts';

const PORT = 9092;

export const devCommand = command({
  usage: 'dev [command..]',
  summary: 'run a cluster for tests, which keeps nothing; or run the command after -- against one',
  positionals: {
    command: { type: 'string', array: true, describe: 'After --: a program and its arguments' },
  },
  options: {
    brokers: { type: 'number', default: 3, describe: 'How many brokers' },
    port: {
      alias: 'p',
      type: 'number',
      describe: `The port of the first broker, or 0 for a free one. Default: ${PORT}, and 0 with a command`,
    },
    topic: {
      alias: 't',
      type: 'string',
      array: true,
      nargs: 1,
      default: [] as string[],
      describe: 'NAME or NAME:PARTITIONS of a topic to create',
    },
    secure: {
      type: 'boolean',
      default: false,
      describe: 'Clients need TLS and authentication, and ACLs are enforced',
    },
    tiered: { type: 'boolean', default: false, describe: 'Tiered storage, with a directory as the store' },
    console: { type: 'boolean', default: false, describe: 'Serve the console too' },
    registry: { type: 'boolean', default: false, describe: 'Serve a schema registry too' },
    mirror: { type: 'string', describe: 'HOST:PORT of a cluster without security, whose topics are copied' },
    override: { ...OVERRIDE_OPTION, describe: 'key=value of server.properties, for every node' },
    faults: {
      type: 'number',
      describe: 'A seed. Draws faults that a correct application must survive, and prints them',
    },
  },
  async run(context, args) {
    const { command: words = [], faults: seed, port = words.length === 0 ? PORT : 0 } = args;
    if (seed !== undefined && !(Number.isSafeInteger(seed) && seed >= 0)) {
      throw new ToolError('--faults: it must be a whole number from 0 on, which seeds the faults');
    }
    if (!(Number.isInteger(port) && port >= 0 && port <= 65_535)) {
      throw new ToolError('--port: it must be a number from 0 to 65535');
    }
    // Yargs gets only unusual forms of the options, and does not pass on the words after `--` unchanged.
    if (args._?.length > 1) {
      throw new ToolError('Before --, write each option as --name VALUE, and each switch as --name alone');
    }
    if (words[0] === '') throw new ToolError('The command after -- is empty: is its variable set?');
    const options: ClusterOptions = {
      brokers: args.brokers,
      ...(port === 0 ? {} : { port }),
      topics: Object.fromEntries(args.topic.map(topicOf)),
      security: args.secure,
      tiered: args.tiered,
      console: args.console,
      registry: args.registry,
      ...(args.mirror !== undefined && { mirror: { 'bootstrap.servers': args.mirror } }),
      properties: Object.fromEntries(keyValues('--override', args.override)),
    };
    const done = new AbortController();
    // The parent is noted first, because loading the brokers takes a while.
    const orphaned = whenParentEnds(context.runtime, done.signal);
    try {
      const { runDevCluster } = await import('./dev-cluster.ts');
      return await runDevCluster(context, { options, words, seed, orphaned });
    } finally {
      done.abort();
    }
  },
});

function topicOf(word: string): [name: string, options: { partitions?: number }] {
  const [, name, partitions] = /^([^:]+)(?::(\d{1,9}))?$/.exec(word) ?? [];
  if (name === undefined) throw new ToolError(`--topic ${word}: it must be NAME or NAME:PARTITIONS`);
  return [name, partitions === undefined ? {} : { partitions: Number(partitions) }];
}
