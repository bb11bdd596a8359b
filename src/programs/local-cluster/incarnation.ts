import type { LogFields, Logger } from '../../common/base/logger.ts';
import type {
  Clock,
  ConnectOptions,
  Disk,
  DiskEntry,
  DiskFile,
  DiskLock,
  DiskSpace,
  DiskStat,
  Executor,
  HttpClient,
  HttpServer,
  ListenOptions,
  Network,
  OpenMode,
  Random,
  Runtime,
  ServerSocket,
  Socket,
  SocketHandlers,
  Timer,
  Timers,
  TlsPeer,
  TlsSettings,
  TlsTrial,
  TlsTrialOptions,
} from '../../common/runtime/runtime.ts';
import { TurnBudget } from '../../common/runtime/turn-budget.ts';
import { nextTurn } from '../../common/runtime/waits.ts';
import type { ListenerTlsInput } from '../../common/security/tls/listener-tls.ts';
import { READ_TLS_TASK, readTlsInWorker } from '../../common/security/tls/read-tls-task.ts';
import { MemoryBudget } from '../../common/runtime/memory-budget.ts';

/**
 * The runtime of one run of a node. It simulates `kill -9` inside a process that keeps running.
 *
 * After {@link kill} the node has no more effects: its timers do not fire, its promises do not settle, its sockets are
 * destroyed and its writes are dropped. Code that was already scheduled may run to its next `await`. Its calls succeed
 * but change nothing.
 */
export class Incarnation implements Runtime {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly turns = new TurnBudget(this);
  readonly memory: MemoryBudget;
  readonly random: Random;
  readonly disk: Disk;
  readonly pageCache: Runtime['pageCache'];
  readonly network: Network;
  readonly executor: Executor;
  readonly http: HttpClient | undefined;
  readonly httpServer: HttpServer | undefined;
  readonly askAmazon: Runtime['askAmazon'];
  readonly loadKerberos: Runtime['loadKerberos'];
  /** Drops log lines after the kill. */
  readonly logger: Logger;
  private readonly runtime: Runtime;
  private readonly life: Life;

  /**
   * `network` is the view of node `nodeId`. `runtime` and `logger` are shared by all nodes of the process; each log
   * line gets the node's id as a field.
   */
  constructor(nodeId: number, runtime: Runtime, network: Network, logger: Logger) {
    const life = new Life();
    this.life = life;
    this.runtime = runtime;
    this.clock = runtime.clock;
    // A usual cluster has three nodes, which share the process with the program that has started them.
    this.memory = new MemoryBudget(runtime.memory.totalBytes / 4);
    this.random = runtime.random;
    this.pageCache = runtime.pageCache;
    this.http = runtime.http;
    this.askAmazon = runtime.askAmazon;
    this.loadKerberos = runtime.loadKerberos;
    const { httpServer } = runtime;
    this.httpServer = httpServer && {
      listen: (...args) => mortalServer(life, httpServer.listen(...args)),
    };
    this.timers = new MortalTimers(life, runtime.timers);
    this.disk = new MortalDisk(life, runtime.disk);
    this.network = new MortalNetwork(life, network);
    this.executor = {
      run: (task, input) => life.guard(runTask(runtime, task, input)),
      // All nodes share the executor, so one node must not close it.
      close: () => Promise.resolve(),
    };
    this.logger = new MortalLogger(life, nodeId, logger);
  }

  get alive(): boolean {
    return this.life.alive;
  }

  /**
   * Kills the node at once. Resolves when pending disk operations have finished and descriptors and locks are free, so
   * that the node can start again.
   */
  async kill(): Promise<void> {
    this.life.end();
    // Let interrupted code run to its next `await` before its files are closed.
    await nextTurn(this.runtime.timers);
    await this.life.drained();
    this.life.releaseAll();
  }
}

/** Reads TLS keys in this thread: that takes 1 or 2 ms, and starting a worker takes 100 ms. */
async function runTask(runtime: Runtime, task: string, input: unknown): Promise<unknown> {
  if (task !== READ_TLS_TASK) return runtime.executor.run(task, input);
  return readTlsInWorker(input as ListenerTlsInput, runtime);
}

/** Whether the node is alive, and the resources that it holds. */
class Life {
  alive = true;
  readonly timers = new Set<Timer>();
  readonly sockets = new Set<Socket>();
  readonly servers = new Set<ServerSocket>();
  readonly files = new Set<DiskFile>();
  readonly locks = new Set<DiskLock>();
  private pending = 0;
  private onDrained: (() => void) | undefined;

  /** Settles like `work`, but never settles if the node is killed first. */
  guard<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      work.then(
        value => {
          if (this.alive) resolve(value);
        },
        error => {
          if (this.alive) reject(error);
        },
      );
    });
  }

  /** Like {@link guard}, for a disk operation. The node can start again only after the operation has finished. */
  guardDisk<T>(work: Promise<T>): Promise<T> {
    this.pending++;
    const settled = (): void => {
      if (--this.pending === 0) this.onDrained?.();
    };
    work.then(settled, settled);
    return this.guard(work);
  }

  end(): void {
    this.alive = false;
    for (const timer of this.timers) timer.cancel();
    this.timers.clear();
    for (const server of this.servers) server.close();
    for (const socket of this.sockets) socket.destroy();
    this.servers.clear();
    this.sockets.clear();
  }

  /** Resolves when no disk operation is pending. */
  drained(): Promise<void> {
    if (this.pending === 0) return Promise.resolve();
    return new Promise(resolve => {
      this.onDrained = resolve;
    });
  }

  releaseAll(): void {
    for (const file of this.files) file.closeSync();
    for (const lock of this.locks) lock.release();
    this.files.clear();
    this.locks.clear();
  }
}

class MortalLogger implements Logger {
  private readonly life: Life;
  private readonly node: number;
  private readonly logger: Logger;

  constructor(life: Life, node: number, logger: Logger) {
    this.life = life;
    this.node = node;
    this.logger = logger;
  }

  debug(message: string, fields?: LogFields): void {
    if (this.life.alive) this.logger.debug(message, { node: this.node, ...fields });
  }

  info(message: string, fields?: LogFields): void {
    if (this.life.alive) this.logger.info(message, { node: this.node, ...fields });
  }

  warn(message: string, fields?: LogFields): void {
    if (this.life.alive) this.logger.warn(message, { node: this.node, ...fields });
  }

  error(message: string, fields?: LogFields): void {
    if (this.life.alive) this.logger.error(message, { node: this.node, ...fields });
  }

  child(name: string): Logger {
    return new MortalLogger(this.life, this.node, this.logger.child(name));
  }
}

class MortalTimers implements Timers {
  private readonly life: Life;
  private readonly timers: Timers;

  constructor(life: Life, timers: Timers) {
    this.life = life;
    this.timers = timers;
  }

  after(delayMs: number, callback: () => void): Timer {
    const { timers } = this.life;
    const timer = this.timers.after(delayMs, () => {
      timers.delete(timer);
      if (this.life.alive) callback();
    });
    if (this.life.alive) timers.add(timer);
    else timer.cancel();
    return {
      cancel() {
        timers.delete(timer);
        timer.cancel();
      },
    };
  }

  soon(callback: () => void): void {
    this.timers.soon(() => {
      if (this.life.alive) callback();
    });
  }
}

/** Wraps a server socket so that it closes when the node is killed, even if it opens only after the kill. */
async function mortalServer(life: Life, listening: Promise<ServerSocket>): Promise<ServerSocket> {
  listening.then(
    server => {
      if (life.alive) life.servers.add(server);
      else server.close();
    },
    () => {},
  );
  const server = await life.guard(listening);
  return {
    port: server.port,
    close: () => {
      life.servers.delete(server);
      return life.guard(server.close());
    },
  };
}

class MortalNetwork implements Network {
  private readonly life: Life;
  private readonly network: Network;

  constructor(life: Life, network: Network) {
    this.life = life;
    this.network = network;
  }

  async listen(options: ListenOptions, onConnection: (socket: Socket) => void): Promise<ServerSocket> {
    const { life } = this;
    const listening = this.network.listen(options, socket => {
      if (life.alive) onConnection(new MortalSocket(life, socket));
      else socket.destroy();
    });
    return mortalServer(life, listening);
  }

  async checkTls(settings: TlsSettings, trial?: TlsTrialOptions): Promise<TlsTrial | undefined> {
    return this.network.checkTls?.(settings, trial);
  }

  async connect(options: ConnectOptions): Promise<Socket> {
    const { life } = this;
    const connecting = this.network.connect(options);
    connecting.then(
      socket => {
        if (!life.alive) socket.destroy();
      },
      () => {},
    );
    return new MortalSocket(life, await life.guard(connecting));
  }
}

class MortalSocket implements Socket {
  readonly handshake: (() => Promise<TlsPeer>) | undefined;
  readonly remoteAddress: string;
  readonly remotePort: number;
  readonly localAddress: string;
  readonly localPort: number;
  private readonly life: Life;
  private readonly socket: Socket;

  constructor(life: Life, socket: Socket) {
    this.life = life;
    this.socket = socket;
    this.remoteAddress = socket.remoteAddress;
    this.remotePort = socket.remotePort;
    this.localAddress = socket.localAddress;
    this.localPort = socket.localPort;
    this.handshake = socket.handshake && (() => life.guard(socket.handshake!()));
    if (life.alive) life.sockets.add(socket);
    else socket.destroy();
  }

  get bufferedBytes(): number {
    return this.socket.bufferedBytes;
  }

  setHandlers(handlers: SocketHandlers): void {
    const { life, socket } = this;
    socket.setHandlers({
      onData(chunk) {
        if (life.alive) handlers.onData(chunk);
      },
      onDrain() {
        if (life.alive) handlers.onDrain();
      },
      onClose(error) {
        life.sockets.delete(socket);
        if (life.alive) handlers.onClose(error);
      },
    });
  }

  write(chunks: readonly Uint8Array[], onWritten?: () => void): void {
    if (this.life.alive) this.socket.write(chunks, onWritten);
  }

  pause(): void {
    this.socket.pause();
  }

  resume(): void {
    this.socket.resume();
  }

  end(): void {
    this.socket.end();
  }

  destroy(): void {
    this.socket.destroy();
  }
}

/** A disk that drops all changes after the kill. Reads still work, because they are harmless. */
class MortalDisk implements Disk {
  readonly parallelOperations: number;
  private readonly life: Life;
  private readonly disk: Disk;

  constructor(life: Life, disk: Disk) {
    this.parallelOperations = disk.parallelOperations;
    this.life = life;
    this.disk = disk;
  }

  openSync(path: string, mode: OpenMode): DiskFile {
    return new MortalFile(this.life, this.disk.openSync(path, this.life.alive ? mode : 'read'));
  }

  open(path: string, mode: OpenMode): Promise<DiskFile> {
    const { life } = this;
    const opened = this.disk.open(path, life.alive ? mode : 'read');
    return life.guardDisk(opened.then(file => new MortalFile(life, file)));
  }

  readFileSync(path: string): Buffer {
    return this.disk.readFileSync(path);
  }

  replaceFileSync(path: string, content: Uint8Array): void {
    if (this.life.alive) this.disk.replaceFileSync(path, content);
  }

  statSync(path: string): DiskStat | undefined {
    return this.disk.statSync(path);
  }

  readDirectorySync(path: string): DiskEntry[] {
    return this.disk.readDirectorySync(path);
  }

  closeToOthers(path: string): Promise<boolean> {
    const closing = this.life.alive ? this.disk.closeToOthers?.(path) : undefined;
    return this.life.guardDisk(closing ?? Promise.resolve(true));
  }

  removeEmptyDirectory(path: string): Promise<void> {
    const removal = this.life.alive ? this.disk.removeEmptyDirectory?.(path) : undefined;
    return this.life.guardDisk(removal ?? Promise.resolve());
  }

  makeDirectorySync(path: string): void {
    if (this.life.alive) this.disk.makeDirectorySync(path);
  }

  makeDirectory(path: string): Promise<void> {
    return this.life.guardDisk(this.life.alive ? this.disk.makeDirectory(path) : Promise.resolve());
  }

  rename(from: string, to: string): Promise<void> {
    return this.life.guardDisk(this.life.alive ? this.disk.rename(from, to) : Promise.resolve());
  }

  renameSync(from: string, to: string): void {
    if (this.life.alive) this.disk.renameSync(from, to);
  }

  removeFileSync(path: string): void {
    if (this.life.alive) this.disk.removeFileSync(path);
  }

  removeTreeSync(path: string): void {
    if (this.life.alive) this.disk.removeTreeSync(path);
  }

  removeTree(path: string): Promise<void> {
    return this.life.guardDisk(this.life.alive ? this.disk.removeTree(path) : Promise.resolve());
  }

  syncDirectorySync(path: string): void {
    if (this.life.alive) this.disk.syncDirectorySync(path);
  }

  syncDirectory(path: string): Promise<void> {
    return this.life.guardDisk(this.life.alive ? this.disk.syncDirectory(path) : Promise.resolve());
  }

  space(path: string): Promise<DiskSpace> {
    return this.life.guardDisk(this.disk.space(path));
  }

  spaceSync(path: string): DiskSpace {
    return this.disk.spaceSync(path);
  }

  placeOfSync(directory: string): string {
    return this.disk.placeOfSync(directory);
  }

  siteOfSync(directory: string): string {
    return this.disk.siteOfSync(directory);
  }

  lockSync(path: string): DiskLock {
    const { life } = this;
    if (!life.alive) return { release() {} };
    const lock = this.disk.lockSync(path);
    life.locks.add(lock);
    return {
      release() {
        if (life.locks.delete(lock)) lock.release();
      },
    };
  }
}

class MortalFile implements DiskFile {
  readonly path: string;
  readonly checkBatches: DiskFile['checkBatches'];
  private readonly life: Life;
  private readonly file: DiskFile;

  constructor(life: Life, file: DiskFile) {
    this.life = life;
    this.file = file;
    this.path = file.path;
    life.files.add(file);
    if (file.checkBatches !== undefined)
      this.checkBatches = (search, target) =>
        life.guardDisk(Promise.resolve(file.checkBatches!(search, target)));
  }

  readSync(target: Buffer, offset: number, length: number, position: number): number {
    return this.file.readSync(target, offset, length, position);
  }

  read(target: Buffer, offset: number, length: number, position: number): Promise<number> {
    return this.life.guardDisk(this.file.read(target, offset, length, position));
  }

  writeSync(chunks: readonly Uint8Array[], position: number): void {
    if (this.life.alive) this.file.writeSync(chunks, position);
  }

  write(chunks: readonly Uint8Array[], position: number): Promise<void> {
    return this.life.guardDisk(this.life.alive ? this.file.write(chunks, position) : Promise.resolve());
  }

  truncateSync(size: number): void {
    if (this.life.alive) this.file.truncateSync(size);
  }

  truncate(size: number): Promise<void> {
    return this.life.guardDisk(this.life.alive ? this.file.truncate(size) : Promise.resolve());
  }

  sizeSync(): number {
    return this.file.sizeSync();
  }

  syncSync(): void {
    if (this.life.alive) this.file.syncSync();
  }

  sync(): Promise<void> {
    return this.life.guardDisk(this.life.alive ? this.file.sync() : Promise.resolve());
  }

  closeSync(): void {
    // After a kill, pending writes still need the descriptor. The kill closes all files once they have finished.
    if (this.life.alive && this.life.files.delete(this.file)) this.file.closeSync();
  }

  close(): Promise<void> {
    const isOpen = this.life.alive && this.life.files.delete(this.file);
    return this.life.guardDisk(isOpen ? this.file.close() : Promise.resolve());
  }
}
