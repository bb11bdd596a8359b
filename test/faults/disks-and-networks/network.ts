import type { ServerCommand } from '../../support/processes/server-process.ts';
import { runCommand } from '../../support/processes/run-command.ts';

/*
 * The network of a sandbox. Each node has a network namespace, joined by a veth pair to a bridge in the sandbox's own
 * namespace, where the clients run. Firewall rules cut links between nodes; the clients always reach every node.
 */

const SUBNET = '10.27.0';

export function addressOf(node: number): string {
  return `${SUBNET}.${node}`;
}

export async function createNetwork(nodes: readonly number[]): Promise<void> {
  const lines = [
    // `ip netns` keeps its names in /run: this mount hides them from the machine.
    'mount -t tmpfs none /run',
    'ip link set lo up',
    'ip link add hub type bridge',
    `ip address add ${SUBNET}.254/24 dev hub`,
    'ip link set hub up',
    ...nodes.flatMap(id => [
      `ip netns add node-${id}`,
      `ip link add port-${id} type veth peer name eth0 netns node-${id}`,
      `ip link set port-${id} master hub up`,
      `ip -n node-${id} address add ${addressOf(id)}/24 dev eth0`,
      `ip -n node-${id} link set eth0 up`,
      `ip -n node-${id} link set lo up`,
    ]),
  ];
  await runCommand('sh', ['-e', '-c', lines.join('\n')]);
}

/** Returns a command that runs `command` in the network namespace of a node, with the same process id. */
export function onHostOf(node: number, command: ServerCommand): ServerCommand {
  return {
    ...command,
    file: 'nsenter',
    args: [`--net=/run/netns/node-${node}`, command.file, ...command.args],
  };
}

/** Rules in the firewall of one node that silently drop packets. */
export class Cut {
  private readonly node: number;

  private constructor(node: number) {
    this.node = node;
  }

  /** Drops the packets that match `incoming` or `outgoing`, which are conditions of nftables. */
  static async make(node: number, match: { incoming?: string; outgoing?: string }): Promise<Cut> {
    const chain = (hook: string, condition: string | undefined) =>
      condition === undefined
        ? ''
        : `chain ${hook} { type filter hook ${hook} priority 0; ${condition} counter drop; };`;
    const cut = new Cut(node);
    await cut.nft(`table ip cut { ${chain('input', match.incoming)} ${chain('output', match.outgoing)} }`);
    return cut;
  }

  /** Removes the rules. Throws if they have not dropped a packet: the case would prove nothing. */
  async remove(): Promise<void> {
    const rules = await this.nft('list table ip cut');
    if (!/counter packets [1-9]/.test(rules)) throw new Error(`no packet was dropped:\n${rules}`);
    await this.nft('delete table ip cut');
  }

  private async nft(script: string): Promise<string> {
    const { file, args } = onHostOf(this.node, { file: 'nft', args: [script] });
    return (await runCommand(file, args)).stdout;
  }
}

/** The addresses of nodes as a set of nftables. */
export function addressSet(nodes: readonly number[]): string {
  return `{ ${nodes.map(addressOf).join(', ')} }`;
}
