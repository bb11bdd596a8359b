import { runCommand } from '../support/processes/run-command.ts';

/** Counts requests from outside, by Linux's counters of TCP sockets, so that the method is the same for every broker. */

/** One end of a connection, with its totals. Only segments with data count. */
export interface SocketCounters {
  readonly pid: number;
  readonly port: number;
  readonly peerPort: number;
  readonly bytesOut: number;
  readonly bytesIn: number;
  readonly segmentsOut: number;
  readonly segmentsIn: number;
}

export interface Traffic {
  readonly requests: number;
  /** In the direction of the records, with the overhead of TLS. */
  readonly bytes: number;
}

/** The open connections to these ports of 127.0.0.1, each as the end that has connected. */
export async function connectionsTo(ports: readonly number[]): Promise<SocketCounters[]> {
  const filter = ports.map(port => `dst 127.0.0.1:${port}`).join(' or ');
  const { stdout } = await runCommand('ss', ['-HOtinp', 'state', 'established', filter]);
  return [...stdout.matchAll(/:(\d+) +\S+:(\d+) +users:.*?pid=(\d+)(.*)/g)].map(
    ([, port, peerPort, pid, rest]) => {
      const counter = (name: string) => Number(new RegExp(` ${name}:(\\d+)`).exec(rest!)?.[1] ?? 0);
      return {
        pid: Number(pid),
        port: Number(port),
        peerPort: Number(peerPort),
        bytesOut: counter('bytes_sent'),
        bytesIn: counter('bytes_received'),
        segmentsOut: counter('data_segs_out'),
        segmentsIn: counter('data_segs_in'),
      };
    },
  );
}

/**
 * The traffic between two looks, of the connections that have mostly written and of those that have mostly read. The
 * answer to a Produce and the request of a Fetch are small, so each is one segment. Answers that leave in one write count
 * as one.
 */
export function trafficBetween(
  before: readonly SocketCounters[],
  after: readonly SocketCounters[],
): Record<'writes' | 'reads', Traffic> {
  const [writes, reads] = [
    { requests: 0, bytes: 0 },
    { requests: 0, bytes: 0 },
  ];
  for (const socket of after) {
    const earlier = before.find(({ port, peerPort }) => port === socket.port && peerPort === socket.peerPort);
    const rise = (counter: keyof SocketCounters) => socket[counter] - (earlier?.[counter] ?? 0);
    const isWriter = rise('bytesOut') > rise('bytesIn');
    const sum = isWriter ? writes : reads;
    sum.requests += rise(isWriter ? 'segmentsIn' : 'segmentsOut');
    sum.bytes += rise(isWriter ? 'bytesOut' : 'bytesIn');
  }
  return { writes, reads };
}
