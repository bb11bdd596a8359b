import { parseBootstrapServers } from '../../../src/common/client/connection/bootstrap-servers.ts';
import { ConsoleServer } from '../../../src/programs/console/console-server.ts';
import type { ConsoleSettings } from '../../../src/programs/console/console-settings.ts';
import { Decoders } from '../../../src/programs/decoding/decoders.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import { ENCODING_TASKS } from '../../../src/programs/decoding/encoding-task.ts';
import { buildProgram } from '../checkout/built-program.ts';

buildProgram();

export interface TestConsole {
  /** Without a token and without a path. */
  readonly url: string;
  /** The links that browsers have asked for. */
  readonly shownLinks: readonly string[];
  /** The link that opens the next session. */
  link(): string;
  /** Rejects if a request has met a defect. */
  close(): Promise<void>;
}

/** Starts a console in this process, at a free port. `bootstrap` is `host:port`, with commas between. */
export async function startTestConsole({
  bootstrap,
  ...settings
}: Partial<Omit<ConsoleSettings, 'bootstrap'>> & { readonly bootstrap: string }): Promise<TestConsole> {
  const addresses = parseBootstrapServers(bootstrap);
  if (!addresses.ok) throw new Error(addresses.problem);
  const shownLinks: string[] = [];
  const defects: unknown[] = [];
  const server = await ConsoleServer.start({
    runtime: new NodeRuntime({ tasks: ENCODING_TASKS }),
    listen: { host: '127.0.0.1', port: 0 },
    bootstrap: addresses.value,
    security: {},
    mechanisms: [],
    readOnly: false,
    decoders: new Decoders(),
    showLink: link => shownLinks.push(link),
    reportError: error => defects.push(error),
    ...settings,
  });
  return {
    url: server.ownOrigin,
    shownLinks,
    link: () => server.link,
    async close() {
      await server.close();
      if (defects.length > 0) throw defects[0];
    },
  };
}
