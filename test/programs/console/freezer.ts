import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import type { Network, Runtime } from '../../../src/common/runtime/runtime.ts';

/** A runtime whose bytes to one port are kept back, as if the process at that port were stopped. */
export class Freezer {
  readonly runtime: Runtime;
  private port: number | undefined;
  private readonly kept: (() => void)[] = [];

  constructor() {
    const real = new NodeRuntime();
    const network: Network = {
      listen: (...args) => real.network.listen(...args),
      connect: async options => {
        const socket = await real.network.connect(options);
        const write = socket.write.bind(socket);
        socket.write = (chunks, onWritten) => {
          if (options.port === this.port) this.kept.push(() => write(chunks, onWritten));
          else write(chunks, onWritten);
        };
        return socket;
      },
    };
    this.runtime = { ...real, network };
  }

  freeze(port: number): void {
    this.port = port;
  }

  thaw(): void {
    this.port = undefined;
    for (const write of this.kept.splice(0)) write();
  }
}
