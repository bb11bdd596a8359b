import { join } from 'node:path';
import { CONTROLLER_ARGUMENTS_FILE, FORMAT_ARGUMENTS_FILE } from '../../../nodes/format/format-arguments.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import {
  javaLines,
  javaSettings,
  librdkafkaSettings,
  kafkajsProgram,
  kafkajsSettings,
  librdkafkaLines,
} from '../../../nodes/security/client-settings.ts';
import { ADMIN_FILE } from '../../../nodes/security/secured-files.ts';
import type { SecuredCluster, SecuredNode } from '../../../nodes/security/security-init.ts';

/** The output of `odradek security init --json`. */
export function securedClusterJson(cluster: SecuredCluster): unknown {
  const { directory, clusterId, files, nodes, access, hasAuthorizer } = cluster;
  return {
    directory,
    clusterId,
    files,
    nodes: nodes.map(({ id, configuration, hosts }) => ({ id, configuration, hosts })),
    admin: access.login,
    authorizer: hasAuthorizer,
    clients: {
      kafkajs: kafkajsSettings(access),
      librdkafka: librdkafkaSettings(access),
      java: javaSettings(access),
    },
    next: stepsOf(cluster),
  };
}

/**
 * Prints the files that were made, the client settings and the next steps. `isStarting` leaves out how to start the
 * nodes.
 */
export function printSecuredCluster(
  context: ToolContext,
  cluster: SecuredCluster,
  { isStarting = false } = {},
): void {
  const { directory, nodes, access } = cluster;
  const section = (title: string, lines: readonly string[]): void =>
    context.print(['', title, ...lines.map(line => `  ${line}`)].join('\n'));
  context.print(`Made in ${directory}, with files that only you may read where they hold secrets:`);
  for (const { id, configuration, hosts } of nodes) {
    context.print(`  ${configuration}: node ${id}, with a certificate for ${hosts.join(', ')}`);
  }
  context.print(
    `  ${join(directory, ADMIN_FILE)}: the login of the user ${access.login.user}, for Kafka's tools`,
  );
  context.print(
    `  ${join(directory, 'authority.key')}: issues certificates; nodes do not need it, keep it elsewhere`,
  );
  section('kafkajs', kafkajsProgram(access));
  section('librdkafka (Python, Go, .NET, kcat -F FILE)', librdkafkaLines(access));
  section('Java', javaLines(access));
  const steps = isStarting ? userSteps(cluster) : stepsOf(cluster);
  for (const [index, { title, commands }] of steps.entries()) {
    section(`${index + 1}. ${title}`, commands);
  }
}

interface Step {
  readonly title: string;
  readonly commands: readonly string[];
}

function stepsOf(cluster: SecuredCluster): Step[] {
  return cluster.plaintextBrokers === undefined
    ? [...startSteps(cluster), ...userSteps(cluster)]
    : transitionSteps(cluster, cluster.plaintextBrokers);
}

function startSteps({ directory, nodes, sharedFiles }: SecuredCluster): Step[] {
  const args = join(directory, FORMAT_ARGUMENTS_FILE);
  const voters = ` @${join(directory, CONTROLLER_ARGUMENTS_FILE)}`;
  const perNode = nodes.flatMap(({ id, configuration, firstVoters }) => [
    `# node ${id}`,
    `odradek storage format${firstVoters === 'standalone' ? ' --standalone' : ''} -c ${configuration} ` +
      `@${args}${firstVoters === 'listed' ? voters : ''}`,
    `odradek server start ${configuration}`,
  ]);
  const isListed = nodes.some(({ firstVoters }) => firstVoters === 'listed');
  const shared = [...sharedFiles, FORMAT_ARGUMENTS_FILE, ...(isListed ? [CONTROLLER_ARGUMENTS_FILE] : [])];
  return [
    { title: 'Start the nodes on this machine', commands: [`odradek cluster start ${directory}`] },
    {
      title: `Or each on its own machine, with its two files, ${listOf(shared)} in ${directory}`,
      commands: perNode,
    },
  ];
}

function listOf(names: readonly string[]): string {
  return `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
}

/** The steps that take a running cluster from plaintext to TLS, while clients stay able to connect. */
function transitionSteps(cluster: SecuredCluster, plaintextBrokers: readonly string[]): Step[] {
  const { directory, nodes } = cluster;
  const restart = (title: string, configurationOf: (node: SecuredNode) => string): Step => ({
    title: `${title}. Stop and start one node after the other, the next one when the last one is in sync`,
    commands: nodes.map(node => `odradek server start ${configurationOf(node)}`),
  });
  const [addUser, ...allow] = userSteps(cluster);
  return [
    {
      title: 'Create the first users',
      commands: [
        `odradek security create-users --directory ${directory} --bootstrap-server ${plaintextBrokers[0]}`,
      ],
    },
    restart('Add listeners with TLS', ({ steps }) => steps[0]!),
    { ...addUser!, title: 'Make a user for each program, and let it connect with the settings above' },
    restart('Let the nodes connect to each other by TLS, and turn the ACLs on', ({ steps }) => steps[1]!),
    ...allow.map(step => ({
      ...step,
      title: 'Allow each program what it does: in the next step the rest is denied',
    })),
    restart('Remove the listeners without TLS', ({ configuration }) => configuration),
  ];
}

function userSteps({ directory, access, hasAuthorizer }: SecuredCluster): Step[] {
  const admin = `--bootstrap-server ${access.brokers[0]} --command-config ${join(directory, ADMIN_FILE)}`;
  return [
    {
      title: 'Add a user',
      commands: [`odradek user create alice --generate ${admin}`],
    },
    ...(hasAuthorizer
      ? [
          {
            title: 'Allow it something: without an ACL it may do nothing',
            commands: [
              `kafka-acls.sh ${admin} --add --allow-principal User:alice --producer --consumer --topic events --group '*'`,
            ],
          },
        ]
      : []),
  ];
}
