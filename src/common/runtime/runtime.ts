import type { AmazonProvider, CredentialLease } from './amazon.ts';
import type { BatchSearch, CheckedRun } from './checked-run.ts';
import type { Kerberos } from './kerberos.ts';
import type { UntrustedPeerError } from './tls-failure.ts';
import type { TurnBudget } from './turn-budget.ts';
import type { MemoryBudget } from './memory-budget.ts';

/**
 * The effects of a broker, as interfaces. Everything outside `runtime/node/` reaches time, timers, randomness, files,
 * sockets and workers only through one {@link Runtime} value, so that a whole cluster can run in one process on a
 * virtual clock, a simulated network and a simulated disk.
 */
export interface Runtime {
  readonly clock: Clock;
  readonly timers: Timers;
  /** The time that all long work of this node shares in a turn of the event loop. */
  readonly turns: TurnBudget;
  readonly memory: MemoryBudget;
  readonly random: Random;
  readonly disk: Disk;
  /** Absent if the runtime cannot tell whether a socket holds a page of a file. */
  readonly pageCache?: PageCache | undefined;
  readonly network: Network;
  readonly executor: Executor;
  /** Absent if the runtime has no HTTP client. */
  readonly http?: HttpClient | undefined;
  /** Absent if the runtime has no HTTP server. */
  readonly httpServer?: HttpServer | undefined;
  /** Absent if the runtime cannot reach Amazon's providers of credentials. */
  readonly askAmazon?: AskAmazon | undefined;
  /** Loads the Kerberos library, with the krb5.conf at `configFile` if that is given. Absent if the runtime has none. */
  readonly loadKerberos?: ((configFile: string | undefined) => Promise<Kerberos>) | undefined;
  /** Absent if the process is not dedicated to one node. */
  readonly process?: ProcessStats | undefined;
}

export interface PageCache {
  /**
   * Asks the kernel to drop the page with the byte at `position` of an fsynced file from its cache. Returns `true` only
   * if no socket has that page, so that a truncation there changes nothing that `DiskFile.sendCached` has sent.
   */
  drop(path: string, position: number): boolean;
}

export interface Clock {
  /** Wall clock, ms since the epoch (an integer). It may jump. */
  wallMs(): number;
  /** Monotonic, ms since some fixed moment, with a fraction. For durations and deadlines. */
  monotonicMs(): number;
  /** The total time, in ms, that this thread was ready to run and had no core. 0 or left out if it is not known. */
  coreWaitMs?(): number;
}

export interface Timer {
  cancel(): void;
}

export interface Timers {
  /** Calls `callback` once, after at least `delayMs`. */
  after(delayMs: number, callback: () => void): Timer;
  /** Calls `callback` once when the present turn of the event loop has handled its I/O (Node: `setImmediate`). */
  soon(callback: () => void): void;
}

export interface Random {
  /** Cryptographically strong. */
  bytes(size: number): Buffer;
  /** An integer in [0, bound). */
  below(bound: number): number;
}

/** An error of the disk. `code` is the errno name (`ENOENT`, `ENOSPC`, `EIO`, `EEXIST`, ...). */
export interface DiskError extends Error {
  readonly code?: string;
}

/**
 * `read`: exists, read only. `write`: read and write, created if missing. `create`: read and write, EEXIST if it is
 * there. `create-private`: as `create`, and only the owner of the process may read the file. `existing`: read and
 * write, ENOENT if missing. `durable`: as `write`, and the data of each write is on disk when that write ends.
 *
 * Only the owner and the group may read a new file, except with `create-public`, which is otherwise as `create`.
 */
export type OpenMode =
  'read' | 'write' | 'create' | 'create-private' | 'create-public' | 'existing' | 'durable';

/** An open file. Positions and sizes are bytes. A write writes all bytes or throws. */
export interface DiskFile {
  readonly path: string;
  /** Reads up to `length` bytes at `position` into `target` at `offset`; returns the count, 0 at the end. */
  readSync(target: Buffer, offset: number, length: number, position: number): number;
  read(target: Buffer, offset: number, length: number, position: number): Promise<number>;
  /** As {@link read} into the start of `target`, but from the disk and past the page cache, if the file system allows. */
  readUncached?(target: Buffer, length: number, position: number): Promise<number>;
  /**
   * Reads and checks stored batches in one call off the event loop. The bytes up to the end of the run go to `target`,
   * which has room for the whole range. Without a target they only reach the page cache. Returns or resolves with
   * `undefined` if the caller has to read and check them itself, as for old message formats.
   */
  readonly checkBatches?:
    | ((search: BatchSearch, target: Buffer | undefined) => Promise<CheckedRun | undefined> | undefined)
    | undefined;
  /** Whether {@link sendCached} works at present. */
  canSend?(): boolean;
  /**
   * Gives the first of these bytes to the socket with the descriptor `socket`, without a copy, and returns their count.
   * Returns 0 if the socket is full, and for any error. Only for bytes that were just read, because it waits for the
   * disk if they have left the page cache.
   */
  sendCached?(socket: number, position: number, length: number): number;
  /** One gathered write of `chunks` at `position`. */
  writeSync(chunks: readonly Uint8Array[], position: number): void;
  write(chunks: readonly Uint8Array[], position: number): Promise<void>;
  /**
   * As {@link write}, but past the page cache if the file system gains from it. `bytes` come from {@link
   * Disk.alignedBuffer}; their length and `position` are multiples of 64 KiB.
   */
  writeUncached?(bytes: Buffer, position: number): Promise<void>;
  truncateSync(size: number): void;
  truncate(size: number): Promise<void>;
  sizeSync(): number;
  /** fsync: data and size are durable when it returns; the file's name only after {@link Disk.syncDirectorySync}. */
  syncSync(): void;
  sync(): Promise<void>;
  closeSync(): void;
  close(): Promise<void>;
}

/** Bytes of a file that are still to be sent. An offset counts from the start of the range. */
export interface FileRange {
  /** Above 0. */
  readonly length: number;
  /** As {@link DiskFile.sendCached}, for the bytes from `offset` on. */
  send(socket: number, offset: number): number;
  /** Fills `target` with the bytes at `offset`. Rejects if the file no longer has them. */
  read(target: Buffer, offset: number): Promise<void>;
}

export interface DiskEntry {
  readonly name: string;
  readonly isDirectory: boolean;
}

export interface DiskStat {
  readonly isDirectory: boolean;
  /** Bytes. */
  readonly size: number;
  readonly modifiedMs: number;
}

export interface DiskSpace {
  readonly totalBytes: number;
  readonly usableBytes: number;
  /** The number of the file system on this machine, if it is known. */
  readonly device?: number | undefined;
}

/** A held directory lock. */
export interface DiskLock {
  release(): void;
}

/**
 * Controls when the bytes of open files move between the page cache and the volume. It changes no content. A file may
 * be closed while a transfer runs. A write-back does nothing if the process lacks a descriptor for it.
 */
export interface Paging {
  /** From now on the kernel reads no more of this open file than it is asked for. */
  stopReadAhead(file: DiskFile): void;
  /**
   * The number of bytes of the range that are in the page cache, up to the first one that is not. Bytes that the volume
   * is reading may count already.
   */
  cachedBytes(file: DiskFile, position: number, length: number): number;
  /** Reads the range into the page cache, and after {@link stopReadAhead} nothing beyond it. Never rejects. */
  load(file: DiskFile, position: number, length: number): Promise<void>;
  /**
   * Resolves when the changed pages of the range have been written to the volume. That does not make them durable.
   * Rejects if a write to the file was lost, as an fsync does.
   */
  writeBack(file: DiskFile, position: number, length: number): Promise<void>;
}

/** The file system. Paths are absolute. All methods throw {@link DiskError}. */
export interface Disk {
  /** How many asynchronous operations run at the same time. Further operations wait. */
  readonly parallelOperations: number;
  openSync(path: string, mode: OpenMode): DiskFile;
  open(path: string, mode: OpenMode): Promise<DiskFile>;
  /** Whether the process has run out of descriptors, so that files are opened with its spare ones. */
  lacksDescriptors?(): boolean;
  /** Uninitialized memory for {@link DiskFile.writeUncached}. */
  alignedBuffer?(size: number): Buffer;
  /** `undefined` if the system or the file system of this existing directory offers no such control. */
  pagingAt?(directory: string): Paging | undefined;
  /** Whole content of a small file. */
  readFileSync(path: string): Buffer;
  /**
   * Replaces a small file as one step that survives a crash: writes `path` + `.tmp`, fsyncs it, renames it over
   * `path`, fsyncs the directory. A file that root writes gets the owner of its directory.
   */
  replaceFileSync(path: string, content: Uint8Array): void;
  /** `undefined` if there is nothing at `path`. */
  statSync(path: string): DiskStat | undefined;
  readDirectorySync(path: string): DiskEntry[];
  /** {@link statSync} and {@link readDirectorySync} off the event loop. A disk that never blocks may lack them. */
  stat?(path: string): Promise<DiskStat | undefined>;
  readDirectory?(path: string): Promise<DiskEntry[]>;
  /** Gives a file a second name. Returns `false` if the file system has no hard links. */
  linkSync?(from: string, to: string): boolean;
  /**
   * Makes an entry that this process owns usable by all who may use the directory `model`. It gets the group of `model`
   * and that group's rights, and from root also its owner. Without `isNew`, root changes nothing: another user may have
   * put a link on the way. Left out where files have no owners.
   */
  share?(path: string, model: string, isNew: boolean): Promise<void>;
  /**
   * Takes from an existing entry the rights that a new one would not give to other users. Resolves to false if that
   * fails, as for an entry of another owner. Left out where files have no owners.
   */
  closeToOthers?(path: string): Promise<boolean>;
  /** Removes a directory only if it is empty, as one step. Left out where empty directories do no harm. */
  removeEmptyDirectory?(path: string): Promise<void>;
  /** Makes the whole file systems of these paths durable, and blocks meanwhile. Returns false if the system cannot. */
  syncFileSystems?(paths: readonly string[]): boolean;
  /** Creates a directory and its missing parents. Only the owner and the group may read them, unless they are `public`. */
  makeDirectorySync(path: string, access?: 'public'): void;
  /** One new directory: ENOENT if its parent is missing, EEXIST if `path` exists. */
  makeDirectory(path: string): Promise<void>;
  renameSync(from: string, to: string): void;
  rename(from: string, to: string): Promise<void>;
  /** A file; no error if it is not there. */
  removeFileSync(path: string): void;
  /** A directory with all that is in it; no error if it is not there. */
  removeTreeSync(path: string): void;
  /** Removes a directory tree or a file, off the event loop. */
  removeTree(path: string): Promise<void>;
  /** fsync of a directory: creations, renames and removals in it are durable. */
  syncDirectorySync(path: string): void;
  /** {@link syncDirectorySync} off the event loop. */
  syncDirectory(path: string): Promise<void>;
  /** Total and usable bytes of the file system that holds `path`. */
  spaceSync(path: string): DiskSpace;
  space(path: string): Promise<DiskSpace>;
  /**
   * Takes the lock file at `path` for this process, or throws a {@link LockedError} that names the holder. The lock is
   * released when the process ends, even by a crash.
   */
  lockSync(path: string): DiskLock;
  /**
   * Names this very directory on this running system. A copy of the directory has another place, on this machine or on
   * one that has booted from a snapshot. After a reboot, the directory itself has another place too.
   */
  placeOfSync(directory: string): string;
  /**
   * Names this very directory on this machine, also after a reboot. It is weaker than the place: a copy of a machine
   * has the same site if it has the same names and hardware addresses.
   */
  siteOfSync(directory: string): string;
}

/** Another process holds the lock of a directory. */
export class LockedError extends Error {
  readonly path: string;
  /** The holder's process id; `undefined` if it is not visible here, as in another container. */
  readonly holderPid: number | undefined;
  /** Whether the holder may have ended: neither its process nor a kernel's lock of it would show here. */
  readonly isInDoubt: boolean;

  /** `hiddenIn` names the container or system of a holder that is in doubt. */
  constructor(path: string, holderPid: number | undefined, hiddenIn?: string) {
    const isInDoubt = hiddenIn !== undefined;
    super(
      isInDoubt
        ? `${path}: a process of ${hiddenIn} took this lock, and whether it still runs cannot be seen from here. ` +
            'Stop every node and container that uses the directory, also a paused one; if this file is still there ' +
            'then, remove it'
        : `${path} is locked by ${holderPid === undefined ? 'another process' : `process ${holderPid}`}`,
    );
    this.isInDoubt = isInDoubt;
    this.name = 'LockedError';
    this.path = path;
    this.holderPid = holderPid;
  }
}

export type TlsVersion = 'TLSv1.2' | 'TLSv1.3';

/** The TLS settings of a listener, and of connections to it. Keys and certificates are PEM. */
export interface TlsSettings {
  /** Not encrypted; `undefined` for connections without a client certificate. */
  readonly privateKey: string | undefined;
  /** The certificate of the key, followed by those of its issuers. */
  readonly certificateChain: string | undefined;
  /** The trusted certificates of peers and authorities. `undefined`: no client, and the servers of public authorities. */
  readonly trustedCertificates: string | undefined;
  readonly minVersion: TlsVersion;
  readonly maxVersion: TlsVersion;
  /** OpenSSL's names, separated by colons; `undefined` for the defaults of Node. */
  readonly cipherSuites: string | undefined;
  /** Whether clients need a certificate. `requested`: they may have none, but not an untrusted one. */
  readonly clientAuthentication: 'none' | 'requested' | 'required';
  /** Whether a connection requires that the listener's certificate is valid for its host name. */
  readonly checksServerName: boolean;
}

export interface TlsTrialOptions {
  /** The host by which the server is called; `undefined` if it is not known. */
  readonly serverName: string | undefined;
}

/** The outcome of a handshake of settings with themselves. It is empty if all went well, or if they have no key. */
export interface TlsTrial {
  /** Why the handshake has failed before the certificates were judged. */
  readonly failure?: string | undefined;
  /** Why the certificate is refused as that of a server. */
  readonly asServer?: UntrustedPeerError | undefined;
  /** Why the certificate is refused as that of a client. */
  readonly asClient?: UntrustedPeerError | undefined;
  /** Why the certificate is not valid for the name of the server. */
  readonly otherHost?: string | undefined;
}

/** The peer of a TLS connection. */
export interface TlsPeer {
  /** Its certificate, X.509 in DER; `undefined` if it has none. */
  readonly certificate: Buffer | undefined;
}

/** One end of a byte stream. */
export interface Socket {
  /**
   * Carries out the TLS handshake. Only connections to a listener with TLS have this method. It must be called once,
   * before anything is read or written. Rejects with the reason if the connection is closed first.
   */
  readonly handshake?: (() => Promise<TlsPeer>) | undefined;
  readonly remoteAddress: string;
  readonly remotePort: number;
  readonly localAddress: string;
  readonly localPort: number;
  /**
   * One gathered write. The chunks may not be changed until `onWritten` is called, which is never if the connection
   * closes before.
   */
  write(chunks: readonly Uint8Array[], onWritten?: () => void): void;
  /**
   * As {@link write}, with ranges of files among the chunks. The connection closes if a range cannot be read. Left out
   * if the socket cannot send files, as with TLS.
   */
  writeWithFiles?(chunks: readonly (Uint8Array | FileRange)[], onWritten?: () => void): void;
  /** Bytes handed to {@link write} that the peer's side has not taken yet. */
  readonly bufferedBytes: number;
  pause(): void;
  resume(): void;
  /** Sends what is buffered, then closes. */
  end(): void;
  /** Closes at once; `onClose` follows. */
  destroy(): void;
  /** Sets the owner's callbacks. Call it in the event loop turn in which the socket is handed over. */
  setHandlers(handlers: SocketHandlers): void;
}

export interface SocketHandlers {
  /** The chunk is valid only during this call: the next read reuses its memory. */
  onData(chunk: Buffer): void;
  /** Asked after each chunk for the most bytes of the next one. Only accepted connections without TLS keep to it. */
  nextReadBytes?(): number;
  /** `bufferedBytes` has come down to 0 after a write that was buffered. */
  onDrain(): void;
  /** Called once, after which nothing else is called. */
  onClose(error: Error | undefined): void;
}

export interface ServerSocket {
  /** The bound port: the requested one, or the one that the system chose for 0. */
  readonly port: number;
  close(): Promise<void>;
}

export interface ListenOptions {
  /** Empty for all interfaces. */
  readonly host: string;
  readonly port: number;
  readonly backlog: number;
  /**
   * Lets other processes that also set this listen on the same port; a connection goes to any of them. Without it, or
   * if the system or this Node version lacks support, the others get EADDRINUSE.
   */
  readonly isShared?: boolean;
  /** Returns the settings for a new connection. Left out for a listener without TLS. */
  readonly tls?: (() => TlsSettings) | undefined;
}

export interface ConnectOptions {
  readonly host: string;
  readonly port: number;
  /** For connecting and the TLS handshake together. The look-up of a name has its own limit, and does not count. */
  readonly timeoutMs: number;
  readonly tls?: TlsSettings | undefined;
  /** The host name that the peer's certificate must be valid for, if it is not `host`. */
  readonly serverName?: string | undefined;
  /** IP addresses of the host that are left out, unless it has no others. */
  readonly skipped?: readonly string[] | undefined;
  readonly progress?: ConnectProgress | undefined;
}

/** Follows the steps of a connection. A network whose hosts have no other names calls none of these. */
export interface ConnectProgress {
  /** The look-up of a name begins. Not called for an IP address. */
  onLookUp(): void;
  /** The look-up has succeeded, and the timeout begins. */
  onLookedUp(): void;
  /** `address`, one of the host's `addresses`, has accepted the connection. A TLS handshake may still fail. */
  onConnected?(address: string, addresses: readonly string[]): void;
}

export interface Network {
  listen(options: ListenOptions, onConnection: (socket: Socket) => void): Promise<ServerSocket>;
  /**
   * Resolves when the connection is open and the TLS handshake, if there is one, is complete. All addresses of a name
   * are tried, each until the timeout, and the first that accepts is used. The code of an error tells the cause:
   * ENOTFOUND or `EAI_...` a failed look-up, ETIMEDOUT silence, and ECONNREFUSED that every address has refused.
   */
  connect(options: ConnectOptions): Promise<Socket>;
  /**
   * The IP addresses that connections to a host may go to, in their order. Rejects if the name is not known. Left out
   * where hosts have no other names.
   */
  lookUp?(host: string): Promise<readonly string[]>;
  /**
   * Rejects with the reason if the settings cannot be used. With `trial`, it also tries a handshake in which both ends
   * have these settings. A network without TLS does not have this method.
   */
  checkTls?(settings: TlsSettings, trial?: TlsTrialOptions): Promise<TlsTrial | undefined>;
}

export interface HttpProxy {
  /** `http:` or `https:`, without a user name. */
  readonly url: string;
  /** The value of the header `Proxy-Authorization`. */
  readonly authorization: string | undefined;
}

export interface HttpRequest {
  /** `http:` or `https:`. */
  readonly url: string;
  readonly method: 'GET' | 'HEAD' | 'POST' | 'PUT' | 'DELETE';
  readonly headers: Readonly<Record<string, string>>;
  /** The caller must not change it until the promise has settled, and may reuse its memory then. */
  readonly body?: string | Uint8Array | undefined;
  /** From the call to the last byte of the answer, without the look-up of a name. */
  readonly timeoutMs: number;
  /** The longest time without progress: a connection that opens, or bytes that leave or arrive. */
  readonly stallMs?: number | undefined;
  /** Added to `stallMs` between the connection and the answer, when buffers and the server's work hide the progress. */
  readonly unseenMs?: number | undefined;
  /** The largest body of an answer. */
  readonly maxBytes: number;
  /** Takes and limits the body of an answer with a status 2xx. It is not written after the promise has settled. */
  readonly target?: Buffer | undefined;
  /** Whether the request may share a connection. It then fails if the server has just closed that connection. */
  readonly keepsAlive?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
  /** For `https:`, also of the proxy. Left out: the server needs a certificate of a public authority. */
  readonly tls?: TlsSettings | undefined;
  /** Gets a request for `http:` as it is, and opens a tunnel for `https:`. */
  readonly proxy?: HttpProxy | undefined;
}

export interface HttpAnswer {
  readonly status: number;
  /** The header `Location`, if the answer has one. */
  readonly location?: string | undefined;
  /** By their names in lower case. */
  readonly headers?: ReadonlyMap<string, string> | undefined;
  /** A view of the request's `target`, if the body went there. */
  readonly body: Buffer;
}

/** An HTTP client. Redirects are not followed, but returned like any other response. */
export interface HttpClient {
  /** Rejects if there is no whole answer in time, or with the code EMSGSIZE if it is too large. */
  ask(request: HttpRequest): Promise<HttpAnswer>;
  /**
   * As {@link ask}, but off the event loop. The {@link Executor}'s `task` first gets a {@link RequestToSign} there, and
   * returns the headers to send. A body in a `SharedArrayBuffer` is not copied. Also rejects if the worker ends; the
   * request may have arrived then. Returns `undefined` if the task is not registered.
   */
  askInWorker?(request: HttpRequest, task: string, key: unknown): Promise<HttpAnswer> | undefined;
}

/**
 * Gets new credentials, or `undefined` if the profile names none. Requests to STS go through `ask`. The servers of a
 * container and of an instance answer only their own machine, so they are asked directly.
 */
export type AskAmazon = (
  provider: AmazonProvider,
  ask: (request: Omit<HttpRequest, 'timeoutMs' | 'maxBytes'>) => Promise<HttpAnswer>,
) => Promise<CredentialLease | undefined>;

export interface RequestToSign<Key = unknown> {
  readonly request: Pick<HttpRequest, 'url' | 'method' | 'headers' | 'body'>;
  readonly key: Key;
}

/** A request that an {@link HttpServer} has received. */
export interface IncomingRequest {
  readonly method: string;
  /** The path with its query, as the client has sent it. */
  readonly target: string;
  readonly remoteAddress: string;
  /** Aborted when the response has ended or the connection has closed. */
  readonly signal: AbortSignal;
  /** The value of a header. The name is in lower case. */
  header(name: string): string | undefined;
  /** Reads the body. Resolves to `undefined` if it is larger than `maxBytes`, or was broken off. */
  body(maxBytes: number): Promise<Buffer | undefined>;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  /**
   * All bytes, or parts that are pulled as the client reads them, and never for HEAD. If the parts throw, the
   * connection is broken off, so that the client cannot take the body for complete.
   */
  readonly body: string | Buffer | AsyncIterable<string>;
}

export interface HttpAddress {
  readonly host: string;
  readonly port: number;
  /** Left out for plain HTTP. */
  readonly tls?: TlsSettings | undefined;
}

export interface HttpLimits {
  /** More connections than this are closed at once. */
  readonly connectionsMax: number;
  readonly headersMaxBytes: number;
  /** The time for the TLS handshake, and again for the headers of a request. */
  readonly headersMs: number;
  /** The time for a whole request. At least `headersMs`. */
  readonly requestMs: number;
  /** A client that takes nothing of a response for this long is disconnected. */
  readonly stallMs: number;
}

/** Serves HTTP/1.1. */
export interface HttpServer {
  /** Rejects with the error of the network. If `answer` fails, the request's connection is closed. */
  listen(
    address: HttpAddress,
    limits: HttpLimits,
    answer: (request: IncomingRequest) => HttpResponse | Promise<HttpResponse>,
  ): Promise<ServerSocket>;
}

/** How busy the process is. */
export interface ProcessStats {
  /** User and system time since the start, in seconds. */
  cpuSeconds(): number;
  memory(): {
    readonly residentBytes: number;
    readonly heapUsedBytes: number;
    readonly externalBytes: number;
  };
  /** When the process has started, ms since the epoch. */
  readonly startedMs: number;
  /** The time for which the event loop has worked, and for which it has waited, in ms since the start. */
  eventLoop(): { readonly activeMs: number; readonly idleMs: number };
  /**
   * How late timers were since the last call, in ms. The first call begins to measure and returns zeros.
   */
  timerDelays(): { readonly meanMs: number; readonly p99Ms: number; readonly maxMs: number };
}

/** The effects that a task of an {@link Executor} may use. */
export interface TaskEffects {
  readonly disk: Disk;
}

/** A task of an {@link Executor}. It returns its output or a Promise of it, and keeps no state between calls. */
export type ExecutorTask = (input: never, effects: TaskEffects) => unknown;

/** Work off the event loop. */
export interface Executor {
  /** The number of short tasks that keeps the other cores busy. 0 or absent if moving work there gains nothing. */
  readonly parallelTasks?: number;
  /** The most worker threads. Left out if tasks run in this thread. */
  readonly threadsMax?: number;
  /**
   * Runs a registered task in a worker (Node) or at a later moment of the same loop (simulator). `input` and output
   * are structured-cloneable; a `SharedArrayBuffer` in them is shared, not copied.
   */
  run(task: string, input: unknown): Promise<unknown>;
  close(): Promise<void>;
}
