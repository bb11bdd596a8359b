import { NodeNetwork } from '../../common/runtime/node/network/node-network.ts';
import type { ConnectOptions, Socket } from '../../common/runtime/runtime.ts';

/** The network of a cluster's nodes, registry and console. It tells their connections from those of the user's clients. */
export class OwnConnections extends NodeNetwork {
  /** Whether a request has come over a connection that was not opened here. */
  hasSeenOthers = false;
  /** The ports of each connection, as `from>to`. */
  private readonly opened = new Set<string>();

  override async connect(options: ConnectOptions): Promise<Socket> {
    const socket = await super.connect(options);
    if (!this.hasSeenOthers) this.opened.add(`${socket.localPort}>${options.port}`);
    return socket;
  }

  noteRequest(fromPort: number | undefined, toPort: number): void {
    this.hasSeenOthers ||= !this.opened.has(`${fromPort}>${toPort}`);
  }
}
