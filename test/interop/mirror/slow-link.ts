import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';
import type { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { freePorts } from '../../support/processes/free-ports.ts';

const HOST = '127.0.0.1';

/** The link between two regions: proxies that delay all bytes. It ends with the test. */
export class SlowLink {
  /** While it is set, bytes vanish and connections stay open. */
  isCut = false;
  private readonly oneWayMs: number;
  private readonly sockets = new Set<Socket>();

  constructor(roundTripMs: number) {
    this.oneWayMs = roundTripMs / 2;
    onTestFinished(() => this.mend());
  }

  /** Gives each stopped broker a listener REMOTE behind this link. Returns the bootstrap servers of that listener. */
  async leadTo(cluster: ClusterProcess): Promise<string> {
    const addresses: string[] = [];
    for (const { process } of cluster.brokers) {
      const [inner, outer] = (await freePorts(2)) as [number, number];
      const text = readFileSync(process.configFile, 'utf8')
        .replace(/^listeners=/m, `$&REMOTE://${HOST}:${inner},`)
        .replace(/^advertised\.listeners=/m, `$&REMOTE://${HOST}:${outer},`)
        .replace(/^listener\.security\.protocol\.map=/m, '$&REMOTE:PLAINTEXT,');
      writeFileSync(process.configFile, text);
      const server = createServer(client => {
        const broker = connect(inner, HOST);
        this.forward(client, broker);
        this.forward(broker, client);
      });
      await once(server.listen(outer, HOST), 'listening');
      onTestFinished(() => void server.close());
      addresses.push(`${HOST}:${outer}`);
    }
    return addresses.join(',');
  }

  /** Ends a cut. All connections are closed, because they may have lost bytes. */
  mend(): void {
    for (const socket of this.sockets) socket.destroy();
    this.isCut = false;
  }

  /** Timers of one length fire in order, so the bytes keep theirs. */
  private forward(from: Socket, to: Socket): void {
    const later = (step: () => void): void => {
      if (!this.isCut) setTimeout(step, this.oneWayMs);
    };
    this.sockets.add(from.setNoDelay());
    from.on('data', chunk => later(() => to.write(chunk)));
    from.on('error', () => {});
    from.on('close', () => {
      this.sockets.delete(from);
      later(() => to.end());
    });
  }
}
