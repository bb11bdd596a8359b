import type { Kerberos } from '../kerberos.ts';
import type {
  AskAmazon,
  Clock,
  Disk,
  Executor,
  HttpClient,
  HttpServer,
  Network,
  ProcessStats,
  Random,
  Runtime,
  Timers,
} from '../runtime.ts';
import { TurnBudget } from '../turn-budget.ts';
import { NodeClock, NodeTimers } from './node-clock.ts';
import { NodeDisk } from './disk/node-disk.ts';
import { NodeExecutor } from './workers/node-executor.ts';
import type { TaskLocation } from './workers/worker-task.ts';
import { NodeNetwork } from './network/node-network.ts';
import { NodeProcessStats } from './node-process-stats.ts';
import { NodeRandom } from './node-random.ts';
import { pageCache } from './disk/page-cache.ts';
import { machineLimits } from './machine-limits.ts';
import { workerCountsOf } from './workers/worker-counts.ts';
import { processMemoryBudget } from './node-memory.ts';
import type { MemoryBudget } from '../memory-budget.ts';

export interface NodeRuntimeOptions {
  /** The tasks that {@link Executor.run} knows. */
  readonly tasks?: ReadonlyMap<string, TaskLocation>;
  /** Called when a connection cannot be accepted (EMFILE). Calls may come in floods. */
  readonly onAcceptError?: (error: Error) => void;
  /** `false` leaves out every fsync. */
  readonly isDurable?: boolean;
}

/** The {@link Runtime} of a real Node process. */
export class NodeRuntime implements Runtime {
  readonly clock: Clock = new NodeClock();
  readonly timers: Timers = new NodeTimers();
  readonly turns = new TurnBudget(this);
  /** Made on first use: that takes 4 ms, and only nodes need it. */
  declare readonly memory: MemoryBudget;
  readonly random: Random = new NodeRandom();
  readonly disk: Disk;
  readonly pageCache: Runtime['pageCache'] = pageCache;
  readonly network: Network;
  readonly executor: Executor;
  /** Loaded on first use: only nodes with an identity provider or a bucket need it. */
  readonly http: HttpClient = {
    ask: async request => {
      this.httpClient ??= import('./http/node-http-client.ts').then(
        ({ NodeHttpClient }) => new NodeHttpClient(),
      );
      return (await this.httpClient).ask(request);
    },
    askInWorker: (request, task, key) => {
      const signer = this.tasks.get(task);
      if (signer === undefined) return undefined;
      this.workerHttp ??= import('./http/worker-http.ts');
      return this.workerHttp.then(({ askInWorker }) => askInWorker(this.runTransfer, request, signer, key));
    },
  };
  /** Loaded on first use: only the console and nodes that publish metrics need it. */
  readonly httpServer: HttpServer = {
    listen: async (...args) =>
      new (await import('./http/node-http-server.ts')).NodeHttpServer().listen(...args),
  };
  /** Loaded on first use: only nodes with a role or a profile need it. */
  readonly askAmazon: AskAmazon = async (...args) =>
    (await import('./http/amazon-providers.ts')).askAmazon(...args);
  readonly loadKerberos = async (configFile: string | undefined): Promise<Kerberos> => {
    if (!this.kerberos.has(configFile)) {
      const { NodeKerberos } = await import('./kerberos/node-kerberos.ts');
      if (!this.kerberos.has(configFile)) this.kerberos.set(configFile, new NodeKerberos(configFile));
    }
    return this.kerberos.get(configFile)!;
  };
  readonly process: ProcessStats = new NodeProcessStats();
  private readonly kerberos = new Map<string | undefined, Kerberos>();
  private readonly tasks: ReadonlyMap<string, TaskLocation>;
  private readonly runTransfer: NodeExecutor['runTransfer'];
  private httpClient: Promise<HttpClient> | undefined;
  private workerHttp: Promise<typeof import('./http/worker-http.ts')> | undefined;

  constructor(options: NodeRuntimeOptions = {}) {
    this.disk = new NodeDisk(options.isDurable);
    this.network = new NodeNetwork(options.onAcceptError);
    this.tasks = options.tasks ?? new Map();
    const executor = new NodeExecutor(this.tasks, () =>
      // Workers live in the memory beside the total, which is two thirds as large.
      workerCountsOf(machineLimits().cores, (this.memory.totalBytes * 2) / 3),
    );
    this.executor = executor;
    this.runTransfer = (location, input) => executor.runTransfer(location, input);
    let memory: MemoryBudget | undefined;
    Object.defineProperty(this, 'memory', {
      enumerable: true,
      get: () => (memory ??= processMemoryBudget()),
    });
  }
}
