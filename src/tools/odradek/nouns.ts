import type { Argv } from 'yargs';
import { withPlainText } from '../frame/plain-text.ts';
import type { ToolContext } from '../frame/tool-context.ts';
import { type Command, commandNamed, quickArguments } from '../frame/command.ts';
import type { Builder, Noun, Verb } from '../frame/program.ts';

export const NOUNS: ReadonlyMap<string, Noun> = new Map([
  [
    'topic',
    {
      summary: 'list, look at, create, change and delete topics',
      load: async () => (await import('./topic/topic-commands.ts')).TOPIC_COMMANDS,
    },
  ],
  [
    'group',
    {
      summary: 'list groups, show their lag, change where they go on, delete them',
      load: async () => (await import('./group/group-commands.ts')).GROUP_COMMANDS,
    },
  ],
  [
    'host',
    {
      summary: 'run a broker for each core of this machine',
      printsLogs: true,
      load: async () => (await import('./host/host-commands.ts')).HOST_COMMANDS,
    },
  ],
  [
    'why',
    {
      summary: 'say why something is as it is: a group, a lag, an ISR, a topic',
      load: async () => (await import('./why/why-commands.ts')).WHY_COMMANDS,
    },
  ],
  [
    'config',
    {
      summary: 'show and change what is set in the cluster; check configuration files',
      load: async () => (await import('./config/config-commands.ts')).CONFIG_COMMANDS,
    },
  ],
  [
    'acl',
    {
      summary: 'show, change and explain who may do what',
      load: async () => (await import('./acl/acl-commands.ts')).ACL_COMMANDS,
    },
  ],
  [
    'quota',
    {
      summary: 'show and change how much clients may use',
      load: async () => (await import('./quota/quota-commands.ts')).QUOTA_COMMANDS,
    },
  ],
  [
    'txn',
    {
      summary: 'show transactions, and end those that hang',
      load: async () => (await import('./txn/txn-commands.ts')).TXN_COMMANDS,
    },
  ],
  [
    'quorum',
    {
      summary: 'look at the controllers, and take one out',
      load: async () => (await import('./quorum/quorum-commands.ts')).QUORUM_COMMANDS,
    },
  ],
  [
    'feature',
    {
      summary: 'show and change the levels of features',
      load: async () => (await import('./feature/feature-commands.ts')).FEATURE_COMMANDS,
    },
  ],
  [
    'log-dir',
    {
      summary: 'show the disks of brokers, and what is on them',
      load: async () => (await import('./log-dir/log-dir-commands.ts')).LOG_DIR_COMMANDS,
    },
  ],
  [
    'perf',
    {
      summary: 'measure how fast records are written and read',
      load: async () => (await import('./perf/perf-commands.ts')).PERF_COMMANDS,
    },
  ],
]);

export const VERBS: ReadonlyMap<string, Verb> = new Map([
  [
    'produce',
    {
      usage: 'produce <topic> [values..]',
      summary: 'write records to a topic: the values, or the lines of the standard input',
      load: async () => (await import('./records/produce-command.ts')).produceCommand,
    },
  ],
  [
    'consume',
    {
      usage: 'consume <topics..>',
      summary: 'print the records of topics',
      load: async () => (await import('./records/consume-command.ts')).consumeCommand,
    },
  ],
  [
    'doctor',
    {
      usage: 'doctor [server]',
      summary: 'find out why a client cannot use a cluster',
      load: async () => (await import('./doctor/doctor-command.ts')).doctorCommand,
    },
  ],
  [
    'completion',
    {
      usage: 'completion <shell> [words..]',
      summary: 'print what completes commands in bash, zsh or fish',
      load: async () => {
        const { completionCommand } = await import('./completion.ts');
        return completionCommand({ nouns: NOUNS, verbs: VERBS, builders: BUILDERS });
      },
    },
  ],
]);

export const BUILDERS: ReadonlyMap<string, Builder> = new Map([
  [
    'server',
    {
      summary: 'start or stop a node',
      build: async (...given) => (await import('./server/server-command.ts')).serverCommand(...given),
    },
  ],
  [
    'storage',
    {
      summary: 'format or look at the directories of a node',
      build: async (...given) => (await import('./storage/storage-command.ts')).storageCommand(...given),
    },
  ],
  [
    'cluster',
    {
      summary: 'start, look at and even out a cluster',
      build: async (...given) => (await import('./cluster/cluster-command.ts')).clusterCommand(...given),
    },
  ],
  [
    'security',
    {
      summary: 'make a cluster with TLS and logins',
      build: async (...given) => (await import('./security/security-command.ts')).securityCommand(...given),
    },
  ],
] satisfies [string, Builder][]);

/**
 * Runs a command if the arguments are plainly right; `undefined` if there is no such command here, or if yargs has to
 * look at the arguments.
 */
export async function runQuickly(
  context: ToolContext,
  [first = '', ...rest]: readonly string[],
): Promise<number | undefined> {
  const verb = await VERBS.get(first)?.load();
  const noun = verb === undefined ? await NOUNS.get(first)?.load() : undefined;
  const command = verb ?? (noun && commandNamed(noun, rest[0]));
  const parsed = command && quickArguments(command, verb === undefined ? rest.slice(1) : rest);
  return parsed && (await command.run(contextOf(first, context), parsed as never));
}

function contextOf(word: string, context: ToolContext): ToolContext {
  return NOUNS.get(word)?.printsLogs === true ? context : withPlainText(context);
}

/** Declares all commands to yargs, each loaded when it is asked for. */
export function declareCommands(yargs: Argv, context: ToolContext, done: (exitCode: number) => void): void {
  for (const [name, { summary, build }] of BUILDERS) {
    yargs.command(name, summary, args => build(args, context, done));
  }
  for (const [name, { summary, load }] of NOUNS) {
    yargs.command(name, summary, async args => {
      const commands = await load();
      for (const command of commands) {
        const { usage } = command;
        args.command(
          usage,
          command.summary,
          own => declareOptions(own, command),
          async parsed => done(await command.run(contextOf(name, context), parsed as never)),
        );
      }
      const names = commands.map(({ usage }) => usage.split(' ')[0]);
      return args
        .demandCommand(1, `a subcommand is needed: ${names.slice(0, -1).join(', ')} or ${names.at(-1)}`)
        .strict();
    });
  }
  for (const { usage, summary, load } of VERBS.values()) {
    yargs.command(
      usage,
      summary,
      async args => declareOptions(args, await load()),
      async parsed => done(await (await load()).run(withPlainText(context), parsed as never)),
    );
  }
}

function declareOptions(yargs: Argv, { options, positionals }: Command): Argv {
  for (const [name, positional] of Object.entries(positionals)) yargs.positional(name, positional);
  return yargs.options(options);
}
