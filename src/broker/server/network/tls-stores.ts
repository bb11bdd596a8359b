import { createHash } from 'node:crypto';
import type { Logger } from '../../../common/base/logger.ts';
import { isSensitiveBrokerKey } from '../../../common/config/keys/broker-keys.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { Errors, KafkaError, invalidRequest } from '../../../common/protocol/errors.ts';
import type { Runtime, Timer, TlsSettings } from '../../../common/runtime/runtime.ts';
import { subjectName } from '../../../common/security/tls/distinguished-name.ts';
import {
  checkHandshake,
  checkStores,
  type HandshakeFinding,
  trustsNobody,
  lacksClientTrust,
  NO_CLIENT_TRUST,
} from '../../../common/security/tls/handshake-check.ts';
import {
  EXPIRY_NOTICE_MS,
  type Expiry,
  type ListenerTls,
  type OwnCertificate,
  tlsFilesOf,
  tlsValuesOf,
} from '../../../common/security/tls/listener-tls.ts';
import {
  firstTlsInputOf,
  isBetweenNodes,
  tlsInputOf,
  tlsListenersOf,
} from '../../../common/security/tls/node-listeners.ts';
import { PrincipalMapping } from '../../../common/security/tls/principal-mapping.ts';
import { READ_TLS_TASK, type ReadTls } from '../../../common/security/tls/read-tls-task.ts';
import { ReferencedValues } from './referenced-values.ts';

/** The principal of a client that has not authenticated. */
export const ANONYMOUS = 'User:ANONYMOUS';

const DAY_MS = 86_400_000;
/** The interval at which the files are checked. A changed file is read when it has not changed since the last check. */
const LOOK_MS = 5_000;

/** The current TLS settings of one listener. */
export interface ListenerSecurity {
  settings(): TlsSettings;
  /**
   * Returns the principal of a client for its certificate, as `Type:name`, or `undefined` if no rule of
   * `ssl.principal.mapping.rules` matches it. Where clients log in by SASL, the certificate gives no principal.
   */
  principalOf(certificate: Buffer | undefined): string | undefined;
}

interface Loaded {
  readonly tls: ListenerTls;
  readonly principals: PrincipalMapping;
}

/** The state of one listener with TLS. */
interface Listener {
  readonly name: string;
  /** The stores in use; `undefined` if none could be read yet. */
  loaded: Loaded | undefined;
  /** The error of the last attempt to read the stores that failed. */
  problem: unknown;
  config: KafkaConfig;
  values: ReadonlyMap<string, string>;
  /** The versions of the files when they were last read. See `versionsOf`. */
  readFiles: string;
  /** The versions of the files at the last check. */
  seenFiles: string;
  noticedMs: number;
  /** The outcome of the handshake with the stores in use, if it has been tried and has failed. */
  finding?: HandshakeFinding | undefined;
}

/**
 * The keys and certificates of a node, for its own listeners and for the listeners of other nodes that it connects to.
 * As in Kafka, a node uses its configuration of a listener in both directions.
 *
 * The stores are read again when a file or the configuration changes. New connections use the new certificates; open
 * connections are not affected. If the new stores cannot be used, or new files would separate nodes that the previous
 * ones connect, the error is logged and the previous ones stay in use.
 */
export class TlsStores {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly referenced: ReferencedValues;
  /** By listener name, in capitals. */
  private readonly listeners = new Map<string, Listener>();
  private timer: Timer | undefined;
  /** Resolves when all changes so far have been read. They are read in sequence, so that the last one wins. */
  private reading: Promise<void> = Promise.resolve();
  private closed = false;
  private triesHandshakes = false;

  constructor(runtime: Runtime, logger: Logger) {
    this.runtime = runtime;
    this.logger = logger.child('tls');
    this.referenced = new ReferencedValues(runtime.disk, this.logger);
  }

  /**
   * Reads the stores of all listeners with TLS and begins to watch their files. Rejects with `KafkaError`
   * INVALID_CONFIG if the stores of a controller listener cannot be used. Errors of other listeners are only logged,
   * because the dynamic configuration may name other stores, and this node has not read it yet. See {@link open}.
   */
  async load(config: KafkaConfig): Promise<void> {
    for (const name of tlsListenersOf(config)) this.add(config, name);
    await this.reading;
    for (const { name, loaded, problem } of this.listeners.values()) {
      if (loaded === undefined && config.controllerListenerNames.includes(name)) throw problem;
    }
  }

  private add(config: KafkaConfig, name: string): Listener {
    const files = this.versionsOf(config, name);
    const listener: Listener = {
      name,
      loaded: undefined,
      problem: undefined,
      config,
      values: tlsValuesOf(config, name),
      readFiles: files,
      seenFiles: files,
      noticedMs: Number.NEGATIVE_INFINITY,
    };
    this.listeners.set(name, listener);
    this.reload(listener);
    if (this.timer === undefined && !this.closed) this.lookLater();
    return listener;
  }

  /** Stops watching the stores of a listener that was removed. */
  remove(listenerName: string): void {
    this.listeners.delete(listenerName);
  }

  /**
   * Applies `config`, with its dynamic values, and returns the settings of one of its listeners with TLS, which may be
   * new. Rejects with `KafkaError` INVALID_CONFIG if that listener has no usable store.
   */
  async open(config: KafkaConfig, listenerName: string): Promise<ListenerSecurity> {
    const listener = this.listeners.get(listenerName) ?? this.add(config, listenerName);
    await this.update(config);
    if (listener.loaded === undefined) throw listener.problem;
    return this.listener(listenerName)!;
  }

  /**
   * Rejects with `KafkaError` INVALID_REQUEST if a store that `config` names cannot be used, would separate the
   * nodes, or has a certificate that changes the names that clients verify. Changes nothing.
   */
  async check(config: KafkaConfig): Promise<void> {
    for (const name of tlsListenersOf(config)) {
      const { values: current, loaded } = this.listeners.get(name) ?? {};
      const values = tlsValuesOf(config, name);
      if (current !== undefined && isSame(values, current)) continue;
      try {
        const next = await this.read(config, name);
        refuseOtherNames(values, loaded?.tls.certificate, next.tls.certificate);
        await this.refuseSeparation(config, name, loaded, next);
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        const key = quotableReferenceOf(config);
        const message =
          key === undefined
            ? error.message
            : `the listener ${name} cannot use these values. The reason may quote the reference in ${key}, and is not ` +
              'shown: set that key without a reference to see it';
        throw invalidRequest(message);
      }
    }
  }

  /** Applies another configuration. Resolves when its stores have been read. */
  update(config: KafkaConfig): Promise<void> {
    for (const listener of this.listeners.values()) {
      const values = tlsValuesOf(config, listener.name);
      if (isSame(values, listener.values)) continue;
      listener.config = config;
      listener.values = values;
      this.reload(listener);
    }
    return this.reading;
  }

  /** Stops checking the files. */
  close(): void {
    this.closed = true;
    this.timer?.cancel();
  }

  /** Returns the TLS settings of a listener, or `undefined` if it has no TLS. */
  listener(listenerName: string): ListenerSecurity | undefined {
    const listener = this.listeners.get(listenerName);
    if (listener === undefined) return undefined;
    const loaded = (): Loaded => {
      if (listener.loaded === undefined) throw listener.problem;
      return listener.loaded;
    };
    return {
      settings: () => loaded().tls.settings,
      principalOf(certificate) {
        if (certificate === undefined || listener.config.protocolOf(listenerName) !== 'SSL') return ANONYMOUS;
        const name = loaded().principals.nameOf(subjectName(certificate));
        return name === undefined ? undefined : `User:${name}`;
      },
    };
  }

  /** Returns the TLS settings for connections to a listener, or `undefined` if it has no TLS. */
  client(listenerName: string | undefined): (() => TlsSettings) | undefined {
    return listenerName === undefined ? undefined : this.listener(listenerName)?.settings;
  }

  /**
   * Tries a handshake with the stores of each listener between nodes, and from now on with all new stores. Logs the
   * failures. A start calls it while it waits for its quorum, because a handshake takes several milliseconds.
   */
  tryHandshakes(): void {
    this.reading = this.reading.then(async () => {
      this.triesHandshakes = true;
      for (const listener of this.listeners.values())
        if (isBetweenNodes(listener.config, listener.name)) await this.tryHandshake(listener);
    });
  }

  private async tryHandshake(listener: Listener): Promise<void> {
    const { name, config, loaded } = listener;
    if (loaded === undefined || this.closed) return;
    const finding = await checkHandshake(this.runtime.network, config, name, loaded.tls);
    listener.finding = finding;
    if (finding === undefined) return;
    const fields = { listener: name, reason: finding.message };
    this.logger[finding.isError ? 'error' : 'warn']('a TLS handshake of this node with itself fails', fields);
  }

  /** Returns why the listener's stores fail in a handshake with themselves, once all changes so far have been read. */
  async refusesItself(listenerName: string): Promise<string | undefined> {
    await this.reading;
    return this.listeners.get(listenerName)?.finding?.message;
  }

  /** Returns a message if all certificates that the listener trusts have expired. */
  trustsNobody(listenerName: string): string | undefined {
    const tls = this.listeners.get(listenerName)?.loaded?.tls;
    return tls && trustsNobody(listenerName, tls);
  }

  private lookLater(): void {
    this.timer = this.runtime.timers.after(LOOK_MS, () => {
      for (const listener of this.listeners.values()) this.look(listener);
      this.lookLater();
    });
  }

  private look(listener: Listener): void {
    this.noticeExpiry(listener);
    const files = this.versionsOf(listener.config, listener.name);
    const isSettled = files === listener.seenFiles;
    listener.seenFiles = files;
    // Files may be replaced one after the other. Wait until all of them are complete.
    if (isSettled && files !== listener.readFiles) this.reload(listener, true);
  }

  private currentValuesOf(config: KafkaConfig, listenerName: string): Map<string, string> {
    return tlsValuesOf(config, listenerName, key => this.referenced.text(config, key));
  }

  /** Returns a text that changes when a store of the listener changes, or a file that one of its values refers to. */
  private versionsOf(config: KafkaConfig, listenerName: string): string {
    const values = this.currentValuesOf(config, listenerName);
    return tlsFilesOf(values)
      .map(path => {
        try {
          const stat = this.runtime.disk.statSync(path);
          if (stat === undefined) return 'none';
          // A corrected owner or mode changes neither the time nor the size.
          this.runtime.disk.openSync(path, 'read').closeSync();
          return `${stat.modifiedMs} ${stat.size}`;
        } catch (error) {
          return String(error);
        }
      })
      .concat(
        createHash('sha256')
          .update([...values].join())
          .digest('hex'),
      )
      .join();
  }

  /** A change of the configuration has passed {@link check} before it was stored. Renewed files have not. */
  private reload(listener: Listener, isRenewal = false): void {
    this.reading = this.reading.then(async () => {
      if (this.closed) return;
      const { name, config, loaded: before } = listener;
      listener.readFiles = this.versionsOf(config, name);
      try {
        const next = await this.read(config, name, before === undefined ? firstTlsInputOf : tlsInputOf);
        if (isRenewal) await this.refuseSeparation(config, name, before, next);
        listener.loaded = next;
      } catch (error) {
        listener.problem = error;
        const reason = error instanceof Error ? error.message : String(error);
        const message =
          before === undefined
            ? 'keys and certificates cannot be used'
            : 'new keys and certificates cannot be used: the previous ones stay in use';
        this.logger.error(message, { listener: name, reason });
        return;
      }
      const { certificate } = listener.loaded.tls;
      if (before !== undefined) {
        this.logger.info('new connections use new keys and certificates', {
          listener: name,
          certificate: certificate?.subject,
          from: certificate?.origin,
        });
      }
      listener.noticedMs = Number.NEGATIVE_INFINITY;
      this.noticeExpiry(listener);
      if (this.triesHandshakes) await this.tryHandshake(listener);
    });
  }

  /** Throws `KafkaError` INVALID_CONFIG if nodes can connect to each other with `before`, and not with `next`. */
  private async refuseSeparation(
    config: KafkaConfig,
    listenerName: string,
    before: Loaded | undefined,
    next: Loaded,
  ): Promise<void> {
    if (before === undefined || !isBetweenNodes(config, listenerName)) return;
    const findingOf = ({ tls }: Loaded) => checkHandshake(this.runtime.network, config, listenerName, tls);
    const finding = await findingOf(next);
    // The previous stores are tried again, because their certificates may have expired since they were read.
    if (finding?.separatesNodes && (await findingOf(before)) === undefined)
      throw new KafkaError(Errors.INVALID_CONFIG, finding.message);
  }

  private async read(config: KafkaConfig, listenerName: string, inputOf = tlsInputOf): Promise<Loaded> {
    const { executor, network, clock } = this.runtime;
    const values = this.currentValuesOf(config, listenerName);
    const input = { ...inputOf(config, listenerName, clock.wallMs()), values };
    const read = (await executor.run(READ_TLS_TASK, input)) as ReadTls;
    if ('problem' in read) throw new KafkaError(Errors.INVALID_CONFIG, read.problem);
    const { tls } = read;
    await checkStores(network, input.owner, tls).catch((error: Error) => {
      throw new KafkaError(Errors.INVALID_CONFIG, error.message);
    });
    for (const reason of tls.warnings) {
      this.logger.warn('a TLS setting is ignored', { listener: listenerName, reason });
    }
    if (tls.certificate?.invalidity !== undefined) {
      this.logger.error('a listener starts with a certificate that its clients refuse', {
        listener: listenerName,
        from: tls.certificate.origin,
        reason: tls.certificate.invalidity,
      });
    }
    if (tls.certificate?.isForHost === false) {
      this.logger.warn(
        'a certificate is not for the host that its listener advertises: clients that check names refuse it',
        { listener: listenerName, host: input.host, certificate: tls.certificate.subject },
      );
    }
    if (input.isServer && lacksClientTrust(tls))
      this.logger.error(`a listener ${NO_CLIENT_TRUST}`, { listener: listenerName });
    const rules = values.get('ssl.principal.mapping.rules') ?? 'DEFAULT';
    return { tls, principals: new PrincipalMapping(rules) };
  }

  /** The certificates of this node and of their authorities. */
  *certificates(): Iterable<Expiry & { readonly listener: string }> {
    for (const { name: listener, loaded } of this.listeners.values())
      for (const expiry of loaded?.tls.certificate?.chain ?? []) yield { listener, ...expiry };
  }

  private noticeExpiry(listener: Listener): void {
    const certificate = listener.loaded?.tls.certificate;
    const nowMs = this.runtime.clock.wallMs();
    if (certificate === undefined || nowMs - listener.noticedMs < DAY_MS) return;
    for (const { subject, expiresMs } of certificate.chain) {
      if (expiresMs - nowMs > EXPIRY_NOTICE_MS) continue;
      listener.noticedMs = nowMs;
      const fields = {
        listener: listener.name,
        certificate: subject,
        ...(subject === certificate.subject
          ? { from: certificate.origin }
          : { authorityOf: certificate.subject }),
        days: Math.floor((expiresMs - nowMs) / DAY_MS),
      };
      if (fields.days < 0) this.logger.error('a certificate has expired: clients refuse it', fields);
      else this.logger.warn('a certificate expires soon: clients refuse it from then on', fields);
    }
  }
}

/**
 * As in Apache Kafka, a certificate that is set while the node runs must have the names of the previous certificate:
 * clients that check them would refuse it. A replaced file may have any names. Throws `KafkaError` INVALID_REQUEST.
 */
function refuseOtherNames(
  values: ReadonlyMap<string, string>,
  before: OwnCertificate | undefined,
  after: OwnCertificate | undefined,
): void {
  if (before === undefined || after === undefined) return;
  const refuse = (difference: string, key: string): never => {
    const message = `the certificate of ${after.origin} ${difference}; with ${key}=true it may`;
    throw invalidRequest(message);
  };
  if (after.subject !== before.subject && values.get('ssl.allow.dn.changes') !== 'true') {
    refuse(`is for ${after.subject}, and the one before for ${before.subject}`, 'ssl.allow.dn.changes');
  }
  const missing = before.alternativeNames.filter(name => !after.alternativeNames.includes(name));
  if (missing.length > 0 && values.get('ssl.allow.san.changes') !== 'true') {
    refuse(`lacks names of the one before: ${missing.join(', ')}`, 'ssl.allow.san.changes');
  }
}

/** Returns a dynamic TLS key that has a reference and is not secret. Messages quote the values of such keys. */
function quotableReferenceOf(config: KafkaConfig): string | undefined {
  return [...config.names()].find(
    key =>
      key.includes('ssl.') &&
      !isSensitiveBrokerKey(key) &&
      config.unchecked.shownText(key) !== config.unchecked.text(key),
  );
}

function isSame(a: ReadonlyMap<string, string>, b: ReadonlyMap<string, string>): boolean {
  return a.size === b.size && [...a].every(([key, value]) => b.get(key) === value);
}
