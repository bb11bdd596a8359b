import { withPlainText } from '../frame/plain-text.ts';
import type { ToolContext } from '../frame/tool-context.ts';
import { commandNamed, quickArguments, type Exit, type Outcome } from '../frame/command.ts';
import type { Noun, Verb } from '../frame/program.ts';

export const NOUNS: ReadonlyMap<string, Noun> = new Map<string, Noun>([
  [
    'server',
    {
      summary: 'start or stop a node',
      printsVerbatim: true,
      load: async () => (await import('./server/server-commands.ts')).SERVER_COMMANDS,
    },
  ],
  [
    'storage',
    {
      summary: 'format or inspect the directories of a node',
      printsVerbatim: true,
      readsArgumentFiles: true,
      load: async () => (await import('./storage/storage-commands.ts')).STORAGE_COMMANDS,
    },
  ],
  [
    'container',
    {
      summary: 'run a node from KAFKA_* variables, as the entry of the image does',
      printsVerbatim: true,
      load: async context => (await import('./container/container-commands.ts')).containerCommands(context),
    },
  ],
  [
    'cluster',
    {
      summary: 'make, start, inspect, grow, rebalance or restore a cluster',
      printsVerbatim: true,
      load: async () => [
        ...(await import('./cluster/cluster-commands.ts')).CLUSTER_COMMANDS,
        (await import('./node/maintenance-commands.ts')).growCommand,
      ],
    },
  ],
  [
    'node',
    {
      summary: 'install a node as a service, restart it safely, or drain it',
      load: async () => [
        ...(await import('./node/node-commands.ts')).NODE_COMMANDS,
        ...(await import('./node/maintenance-commands.ts')).MAINTENANCE_COMMANDS,
      ],
    },
  ],
  [
    'security',
    {
      summary: 'make a cluster with TLS and authentication',
      printsVerbatim: true,
      load: async () => (await import('./security/security-commands.ts')).SECURITY_COMMANDS,
    },
  ],
  [
    'topic',
    {
      summary: 'list, describe, create, change and delete topics',
      load: async () => (await import('./topic/topic-commands.ts')).TOPIC_COMMANDS,
    },
  ],
  [
    'schema',
    {
      summary: 'list, show, compare, check and register schemas',
      load: async () => (await import('./registry/schema-commands.ts')).SCHEMA_COMMANDS,
    },
  ],
  [
    'group',
    {
      summary: 'list groups, show their lag, reset their offsets, delete them',
      load: async () => (await import('./group/group-commands.ts')).GROUP_COMMANDS,
    },
  ],
  [
    'host',
    {
      summary: 'run a broker for each core of this machine',
      printsVerbatim: true,
      load: async () => (await import('./host/host-commands.ts')).HOST_COMMANDS,
    },
  ],
  [
    'why',
    {
      summary: 'diagnose rebalances, lag, out-of-sync replicas, disk usage and more',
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
      summary: 'show, change and explain permissions (ACLs)',
      load: async () => (await import('./acl/acl-commands.ts')).ACL_COMMANDS,
    },
  ],
  [
    'user',
    {
      summary: 'list, create and delete SCRAM users, and change their passwords',
      load: async () => (await import('./user/user-commands.ts')).USER_COMMANDS,
    },
  ],
  [
    'context',
    {
      summary: 'give names to clusters and logins, in place of -b and --command-config',
      load: async () => (await import('./context/context-commands.ts')).CONTEXT_COMMANDS,
    },
  ],
  [
    'quota',
    {
      summary: 'show and change client quotas',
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
      summary: 'describe, change or recover the controller quorum',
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
    'migrate',
    {
      summary: 'move a running cluster from Apache Kafka, node by node, and back',
      load: async () => (await import('./migrate/migrate-commands.ts')).MIGRATE_COMMANDS,
    },
  ],
  [
    'mirror',
    {
      summary: 'copy another cluster live, with its offsets, and fail over to the copy',
      load: async () => (await import('./mirror/mirror-commands.ts')).MIRROR_COMMANDS,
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
    'search',
    {
      usage: 'search <topic> [text]',
      summary: 'find records in a topic',
      load: async () => (await import('./records/search-command.ts')).searchCommand,
    },
  ],
  [
    'top',
    {
      usage: 'top',
      summary: 'show the clients, users and topics with the most traffic',
      load: async () => (await import('./top/top-command.ts')).topCommand,
    },
  ],
  [
    'apply',
    {
      usage: 'apply <paths..>',
      summary: 'give the cluster the topics, users, ACLs and quotas that files describe',
      load: async () => (await import('./apply/apply-commands.ts')).applyCommand,
    },
  ],
  [
    'diff',
    {
      usage: 'diff <paths..>',
      summary: 'show how the cluster differs from files; exits with 2 if it does',
      load: async () => (await import('./apply/apply-commands.ts')).diffCommand,
    },
  ],
  [
    'export',
    {
      usage: 'export',
      summary: "print the cluster's topics, users, ACLs and quotas as a file for 'odradek apply'",
      load: async () => (await import('./apply/apply-commands.ts')).exportCommand,
    },
  ],
  [
    'console',
    {
      usage: 'console',
      summary: 'serve a web page on which to look at a cluster and find records',
      load: async () => (await import('./console/console-command.ts')).consoleCommand,
    },
  ],
  [
    'registry',
    {
      usage: 'registry',
      summary: "serve a schema registry with Confluent's API",
      load: async () => (await import('./registry/registry-command.ts')).registryCommand,
    },
  ],
  [
    'dev',
    {
      usage: 'dev [command..]',
      summary: 'run a cluster for tests, which keeps nothing; or run the command after -- against one',
      load: async () => (await import('./dev/dev-command.ts')).devCommand,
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
    'support-bundle',
    {
      usage: 'support-bundle',
      summary: 'write an archive for a bug report, without records or secrets',
      load: async () => (await import('./doctor/support-bundle-command.ts')).supportBundleCommand,
    },
  ],
  [
    'completion',
    {
      usage: 'completion <shell> [words..]',
      summary: 'print the completion script for bash, zsh or fish',
      load: async () => {
        const { completionCommand } = await import('./completion.ts');
        return completionCommand({ nouns: NOUNS, verbs: VERBS });
      },
    },
  ],
]);

/**
 * Runs a command without loading yargs. Resolves to `undefined` if the command is unknown or yargs must parse `args`.
 */
export async function runQuickly(
  context: ToolContext,
  [first = '', ...rest]: readonly string[],
  exit: Exit = () => {},
): Promise<Outcome | undefined> {
  const noun = NOUNS.get(first);
  if (noun?.readsArgumentFiles === true && rest.some(word => word.startsWith('@'))) return undefined;
  const command =
    noun === undefined ? await VERBS.get(first)?.load() : commandNamed(await noun.load(context), rest[0]);
  const parsed = command && quickArguments(command, noun === undefined ? rest : rest.slice(1));
  return parsed && (await command.run(contextOf(noun, context), parsed as never, exit));
}

/** The context in which the commands of `noun` run. Verbs have no noun. */
export function contextOf(noun: Noun | undefined, context: ToolContext): ToolContext {
  return noun?.printsVerbatim === true ? context : withPlainText(context);
}
