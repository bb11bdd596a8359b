import { createPrivateKey, X509Certificate } from 'node:crypto';
import {
  type BrokerKeyName,
  LISTENER_TLS_KEYS,
  listenerKey,
  type TextKeyName,
} from '../../config/keys/broker-keys.ts';
import type { KafkaConfig } from '../../config/kafka-config.ts';
import { hasKeyMaterial, withoutSecrets } from '../../config/values/secret-text.ts';
import { pathOf } from '../../runtime/certificate-path.ts';
import type { TlsSettings, TlsVersion } from '../../runtime/runtime.ts';
import { isUndeclaredAuthority } from './certificate.ts';
import { openSslSuite, versionOfSuite } from './cipher-suites.ts';
import { DerError } from '../../base/bytes/der.ts';
import { subjectName } from './distinguished-name.ts';
import { isPem, pemOf } from './pem.ts';
import { MappingRulesError, PrincipalMapping } from './principal-mapping.ts';
import { readStore, readTrustStore } from './read-store.ts';
import { StoreError } from './store-contents.ts';

/** The TLS settings of one listener and its certificate. It can be cloned, because a worker creates it. */
export interface ListenerTls {
  readonly settings: TlsSettings;
  /** The certificate of this node; `undefined` if the listener has no key store. */
  readonly certificate: OwnCertificate | undefined;
  /** The certificates of the trust store that have expired; `undefined` if it has none. */
  readonly expiredTrust: { readonly isAll: boolean; readonly text: string } | undefined;
  /** Sentences about settings that are ignored. */
  readonly warnings: readonly string[];
}

export interface OwnCertificate {
  /** The distinguished name. */
  readonly subject: string;
  /** As Node writes them: `DNS:broker-1`, `IP Address:10.0.0.1`. */
  readonly alternativeNames: readonly string[];
  /** The file or the configuration key that it was read from, for messages. */
  readonly origin: string;
  /** This certificate and its authorities, up to the trusted one. Each name is listed once, with its earliest end. */
  readonly chain: readonly Expiry[];
  /** Whether it is valid for {@link ListenerTlsInput.host}. */
  readonly isForHost: boolean;
  /** Why it is not valid now. Without {@link ListenerTlsInput.acceptsAnyDates}, such a certificate is refused. */
  readonly invalidity: string | undefined;
}

/** The time before the end of a certificate's validity in which the log and the checks warn of it: 30 days. */
export const EXPIRY_NOTICE_MS = 30 * 86_400_000;

export interface Expiry {
  readonly subject: string;
  /** The end of the certificate's validity, in ms since the epoch. */
  readonly expiresMs: number;
}

/** The configuration of TLS for one listener. It can be cloned, as {@link ListenerTls}. */
export interface ListenerTlsInput {
  /** The subject of error messages: `the listener SSL`, or the file of a client. */
  readonly owner: string;
  /** Whether this node has the listener. Otherwise it only connects to it. */
  readonly isServer: boolean;
  /** The advertised host of the listener; `undefined` if it is not fixed. */
  readonly host: string | undefined;
  /** The values of the keys `ssl.*` that have one. Paths are absolute. */
  readonly values: ReadonlyMap<string, string>;
  /** The present time, in ms since the epoch. */
  readonly nowMs: number;
  /** Whether the listener may have a certificate that has expired, or is not valid yet. */
  readonly acceptsAnyDates?: boolean;
}

const IP_ADDRESS = /^[\d.]+$|:/;
/** The names of the authorities that `odradek security` makes. */
export const OWN_AUTHORITY = /^CN=Kafka (cluster|authority) \S+$/;
/** The most expired certificates of a trust store that a message names. */
const NAMED_MAX = 3;
const VERSIONS: readonly TlsVersion[] = ['TLSv1.2', 'TLSv1.3'];

/** The names of the configuration keys of a store. */
interface StoreKeys {
  readonly type: BrokerKeyName;
  readonly location: BrokerKeyName;
  readonly password: BrokerKeyName;
  /** The key whose value is PEM text, an alternative to `location`. */
  readonly inline: BrokerKeyName;
}

const KEY_STORE: StoreKeys = {
  type: 'ssl.keystore.type',
  location: 'ssl.keystore.location',
  password: 'ssl.keystore.password',
  inline: 'ssl.keystore.key',
};
const TRUST_STORE: StoreKeys = {
  type: 'ssl.truststore.type',
  location: 'ssl.truststore.location',
  password: 'ssl.truststore.password',
  inline: 'ssl.truststore.certificates',
};
/** The keys whose values are paths. */
export const TLS_FILE_KEYS: readonly string[] = [KEY_STORE.location, TRUST_STORE.location];
const STORE_TYPES: ReadonlySet<string> = new Set(['JKS', 'JCEKS', 'PKCS12', 'PEM']);

/** Returns the values of the keys `ssl.*` for a listener: its own ones, and otherwise those for all listeners. */
export function tlsValuesOf(
  config: KafkaConfig,
  listenerName: string,
  textOf = (key: TextKeyName): string | null => config.text(key),
): Map<string, string> {
  const values = new Map<string, string>();
  const isLogin = config.protocolOf(listenerName) === 'SASL_SSL';
  for (const key of LISTENER_TLS_KEYS) {
    const own = textOf(listenerKey(listenerName, key));
    // As in Apache Kafka, clients that log in by SASL need a certificate only if the listener itself asks for one.
    const value = isLogin && key === 'ssl.client.auth' ? own : (own ?? textOf(key));
    // An empty value of the listener removes the value for all listeners.
    if (value === null || value === '') continue;
    values.set(key, TLS_FILE_KEYS.includes(key) ? config.absolutePath(value) : value);
  }
  return values;
}

/** Returns the paths of the stores in `values`. */
export function tlsFilesOf(values: ReadonlyMap<string, string>): string[] {
  return TLS_FILE_KEYS.flatMap(key => values.get(key) ?? []);
}

/**
 * Reads the stores of a listener and checks its configuration. `readFile` may throw disk errors. Throws
 * {@link TlsProblem}.
 */
export function readListenerTls(input: ListenerTlsInput, readFile: (path: string) => Buffer): ListenerTls {
  const stores = new ListenerStores(input, readFile);
  const key = stores.keyStore();
  if (key === undefined && input.isServer) {
    throw stores.problem(
      'has no certificate: give one with ssl.keystore.location, or with ssl.keystore.key and ' +
        'ssl.keystore.certificate.chain',
    );
  }
  const suites = stores.cipherSuites();
  const versions = stores.versions(suites);
  stores.checkPrincipals();
  const trust = stores.trustStore();
  const trusted = latestFirst(trust?.certificates ?? []);
  const path = key === undefined ? [] : pathOf(key.chain[0]!, latestFirst(key.chain.slice(1)), trusted);
  // OpenSSL completes a lone certificate from the trust store, by the name of its issuer alone.
  const isAmbiguous =
    key?.chain.length === 1 && trusted.filter(({ subject }) => subject === path[0]!.issuer).length > 1;
  return {
    settings: {
      privateKey: key === undefined ? undefined : pemOf('PRIVATE KEY', key.privateKey),
      certificateChain: key && pemOfAll(isAmbiguous ? path : key.chain),
      trustedCertificates: trust && pemOfAll(trust.certificates),
      minVersion: versions[0]!,
      maxVersion: versions.at(-1)!,
      cipherSuites: suites?.join(':'),
      clientAuthentication: stores.clientAuthentication(),
      checksServerName: stores.checksServerName(),
    },
    certificate: key && { ...key.certificate, chain: expiriesOf(path) },
    expiredTrust: trust && expiredIn(trust, input.nowMs),
    warnings: stores.warnings,
  };
}

function pemOfAll(certificates: readonly X509Certificate[]): string {
  return certificates.map(({ raw }) => pemOf('CERTIFICATE', raw)).join('');
}

/** Sorts by the end of validity. The renewed certificate of an authority then comes before the old one. */
function latestFirst(certificates: readonly X509Certificate[]): X509Certificate[] {
  return certificates.toSorted((a, b) => b.validToDate.getTime() - a.validToDate.getTime());
}

function expiriesOf(path: readonly X509Certificate[]): Expiry[] {
  const ends = new Map<string, number>();
  for (const { raw, validToDate } of path) {
    const subject = subjectName(raw);
    ends.set(subject, Math.min(validToDate.getTime(), ends.get(subject) ?? Number.POSITIVE_INFINITY));
  }
  return Array.from(ends, ([subject, expiresMs]) => ({ subject, expiresMs }));
}

function whyInvalid(certificate: X509Certificate, nowMs: number): string | undefined {
  const { raw, issuer, validFrom, validFromDate, validTo, validToDate } = certificate;
  if (nowMs < validFromDate.getTime())
    return `the certificate of ${subjectName(raw)} is not valid before ${validFrom}`;
  if (nowMs <= validToDate.getTime()) return undefined;
  const advice = OWN_AUTHORITY.test(issuer)
    ? "Make a new one with 'odradek security renew', and bring it to this machine"
    : 'Replace it by a renewed one';
  return `the certificate of ${subjectName(raw)} has expired on ${validTo}. ${advice}`;
}

function expiredIn({ certificates, origin }: TrustStore, nowMs: number): ListenerTls['expiredTrust'] {
  const valid = certificates.filter(({ validToDate }) => validToDate.getTime() >= nowMs);
  const isRenewed = (old: X509Certificate): boolean =>
    valid.some(each => each.subject === old.subject && each.publicKey.equals(old.publicKey));
  const expired = certificates.filter(each => !valid.includes(each) && !isRenewed(each));
  if (expired.length === 0) return undefined;
  const named = expired
    .slice(0, NAMED_MAX)
    .map(({ raw, validTo }) => `${subjectName(raw)} has expired on ${validTo}`);
  if (expired.length > NAMED_MAX) named.push(`${expired.length - NAMED_MAX} more have expired`);
  const advice = 'Replace it by a renewed one, or remove it if nobody uses it';
  return {
    isAll: valid.length === 0,
    text: `in ${origin}, the certificate of ${named.join(', and ')}. ${advice}`,
  };
}

/** The TLS configuration cannot be used. The message names the listener, the file and the reason. */
export class TlsProblem extends Error {
  constructor(owner: string, problem: string) {
    super(withoutSecrets(`${owner} ${problem}`));
    this.name = 'TlsProblem';
  }
}

/** The bytes of a store, with its name for messages. */
interface FoundStore {
  readonly content: Buffer;
  readonly password: string | undefined;
  readonly origin: string;
}

interface KeyStore {
  /** PKCS#8 in DER. */
  readonly privateKey: Buffer;
  /** The certificate of the key comes first. */
  readonly chain: readonly X509Certificate[];
  readonly certificate: Omit<OwnCertificate, 'chain'>;
}

interface TrustStore {
  readonly certificates: readonly X509Certificate[];
  readonly origin: string;
}

class ListenerStores {
  readonly warnings: string[] = [];
  private readonly input: ListenerTlsInput;
  private readonly readFile: (path: string) => Buffer;

  constructor(input: ListenerTlsInput, readFile: (path: string) => Buffer) {
    this.input = input;
    this.readFile = readFile;
  }

  problem(text: string): TlsProblem {
    return new TlsProblem(this.input.owner, text);
  }

  keyStore(): KeyStore | undefined {
    const inlineKey = this.text('ssl.keystore.key');
    const inlineChain = this.text('ssl.keystore.certificate.chain');
    if ((inlineKey === undefined) !== (inlineChain === undefined)) {
      throw this.problem(
        'needs ssl.keystore.key and ssl.keystore.certificate.chain, and has only one of them',
      );
    }
    const inline = inlineKey === undefined ? undefined : `${inlineKey}\n${inlineChain}`;
    const store = this.store(KEY_STORE, inline);
    if (store === undefined) return undefined;
    const { content, password, origin } = store;
    const passwords = { store: password, key: this.text('ssl.key.password') };
    const contents = this.reading(origin, () => readStore(content, passwords));
    const key = contents.keys[0];
    if (key === undefined) throw this.problem(`needs a private key, but ${origin} contains none`);
    if (contents.keys.length > 1) {
      const aliases = contents.keys.map(({ alias }) => alias).join(', ');
      throw this.problem(
        `needs one private key, but ${origin} contains several: ${aliases}. Remove the others`,
      );
    }
    const chain = key.certificates.map(certificate => this.parsed(certificate, origin));
    return { privateKey: key.privateKey, chain, certificate: this.checkKey(key.privateKey, chain, origin) };
  }

  /** Returns the trusted certificates, or `undefined` if the listener has no trust store. */
  trustStore(): TrustStore | undefined {
    const store = this.store(TRUST_STORE, this.text(TRUST_STORE.inline));
    if (store === undefined) return undefined;
    const { content, password, origin } = store;
    const certificates = this.reading(origin, () => readTrustStore(content, password)).map(certificate =>
      this.parsed(certificate, origin),
    );
    if (certificates.length === 0)
      throw this.problem(`needs a trusted certificate, but ${origin} contains none`);
    const ignored = this.input.isServer
      ? this.reading(origin, () => certificates.filter(({ raw }) => isUndeclaredAuthority(raw)))
      : [];
    if (ignored.length === 0) return { certificates, origin };
    const reason =
      `does not trust ${ignored.map(({ raw }) => subjectName(raw)).join(' and ')} in ${origin}: it may sign certificates, and has no ` +
      'basic constraints. Issue it again with basicConstraints CA:true or CA:false';
    if (ignored.length === certificates.length)
      throw this.problem(`needs a trusted certificate, and ${reason}`);
    this.warnings.push(`${this.input.owner} ${reason}`);
    return { certificates: certificates.filter(certificate => !ignored.includes(certificate)), origin };
  }

  /** Returns the enabled versions that have one of `suites`. Node would use its default suites for the others. */
  versions(suites: readonly string[] | undefined): TlsVersion[] {
    const enabled = this.list('ssl.enabled.protocols');
    const versions = VERSIONS.filter(version => enabled.length === 0 || enabled.includes(version));
    if (versions.length === 0) {
      throw this.problem(
        `has no version of TLS to speak: ssl.enabled.protocols is ${enabled.join(',')}, and ${VERSIONS.join(' and ')} are served`,
      );
    }
    const usable = versions.filter(
      version => suites?.some(suite => versionOfSuite(suite) === version) ?? true,
    );
    if (usable.length > 0) return usable;
    throw this.problem(
      `has no suite for ${versions.join()} in ssl.cipher.suites: add one, or change ssl.enabled.protocols`,
    );
  }

  /** Returns OpenSSL's names of the allowed suites, or `undefined` if all safe suites are allowed. */
  cipherSuites(): string[] | undefined {
    const names = this.list('ssl.cipher.suites');
    if (names.length === 0) return undefined;
    const suites = names.flatMap(name => openSslSuite(name) ?? []);
    const unknown = names.filter(name => openSslSuite(name) === undefined).join(', ');
    const reason = `${unknown} of ssl.cipher.suites: unknown, or no longer safe`;
    if (suites.length === 0) throw this.problem(`cannot use ${reason}. No other suite is allowed`);
    if (unknown !== '') this.warnings.push(withoutSecrets(`${this.input.owner} ignores ${reason}`));
    return suites;
  }

  clientAuthentication(): TlsSettings['clientAuthentication'] {
    const text = this.text('ssl.client.auth') ?? 'none';
    if (text === 'none' || text === 'requested' || text === 'required') return text;
    throw this.problem(`has ssl.client.auth=${text}: it is one of none, requested, required`);
  }

  checksServerName(): boolean {
    const text = this.text('ssl.endpoint.identification.algorithm');
    if (text === undefined) return false;
    if (text.toLowerCase() === 'https') return true;
    throw this.problem(
      `has ssl.endpoint.identification.algorithm=${text}: it is https, or empty for no check`,
    );
  }

  checkPrincipals(): void {
    try {
      new PrincipalMapping(this.text('ssl.principal.mapping.rules') ?? 'DEFAULT');
    } catch (error) {
      if (!(error instanceof MappingRulesError)) throw error;
      throw this.problem(`has wrong ssl.principal.mapping.rules: ${error.message}`);
    }
  }

  private text(key: BrokerKeyName): string | undefined {
    return this.input.values.get(key);
  }

  private list(key: BrokerKeyName<'LIST'>): string[] {
    return (this.text(key) ?? '')
      .split(',')
      .map(each => each.trim())
      .filter(each => each !== '');
  }

  private store(keys: StoreKeys, inline: string | undefined): FoundStore | undefined {
    const path = this.text(keys.location);
    if (path !== undefined && inline !== undefined) {
      throw this.problem(`has both ${keys.location} and ${keys.inline}: leave one of them out`);
    }
    if (path !== undefined && hasKeyMaterial(path)) {
      throw this.problem(
        `has a private key in ${keys.location}, which must be the path of a file: save the key in a file, and give its path`,
      );
    }
    const type = this.text(keys.type);
    if (type !== undefined && !STORE_TYPES.has(type.toUpperCase())) {
      throw this.problem(`has ${keys.type}=${type}: it is one of ${[...STORE_TYPES].join(', ')}`);
    }
    if (inline !== undefined) {
      const content = Buffer.from(inline);
      if (!isPem(content))
        throw this.problem(`needs PEM text in ${keys.inline}, from -----BEGIN to -----END`);
      return { content, password: undefined, origin: `the value of ${keys.inline}` };
    }
    if (path === undefined) return undefined;
    const origin = `${path} (${keys.location})`;
    return {
      content: this.reading(origin, () => this.file(path)),
      password: this.text(keys.password),
      origin,
    };
  }

  private reading<T>(origin: string, read: () => T): T {
    try {
      return read();
    } catch (error) {
      if (error instanceof DerError)
        throw this.problem(`cannot use ${origin}: a certificate in it is corrupt`);
      if (!(error instanceof StoreError)) throw error;
      throw this.problem(`cannot use ${origin}: it ${error.message}`);
    }
  }

  private file(path: string): Buffer {
    try {
      return this.readFile(path);
    } catch (error) {
      const { code } = error as { code?: string };
      if (code === 'ENOENT') throw new StoreError('is not there');
      if (code === 'EACCES') throw new StoreError('may not be read by the user that runs this process');
      throw new StoreError(`cannot be read: ${error instanceof Error ? error.message : String(error)}`);
    }
  }

  private parsed(certificate: Buffer, origin: string): X509Certificate {
    try {
      return new X509Certificate(certificate);
    } catch {
      throw this.problem(`cannot use ${origin}: a certificate in it is corrupt`);
    }
  }

  /** Checks that the first certificate belongs to the private key and is valid now. */
  private checkKey(privateKey: Buffer, [parsed]: KeyStore['chain'], origin: string): KeyStore['certificate'] {
    if (parsed === undefined) throw this.problem(`cannot use ${origin}: its key has no certificate`);
    if (!parsed.checkPrivateKey(createPrivateKey({ key: privateKey, format: 'der', type: 'pkcs8' }))) {
      throw this.problem(`cannot use ${origin}: its first certificate does not belong to its private key`);
    }
    const subject = subjectName(parsed.raw);
    const { nowMs, host, acceptsAnyDates } = this.input;
    const invalidity = whyInvalid(parsed, nowMs);
    if (invalidity !== undefined && !acceptsAnyDates)
      throw this.problem(`cannot use ${origin}: ${invalidity}`);
    const isForHost =
      host === undefined ||
      (IP_ADDRESS.test(host) ? parsed.checkIP(host) : parsed.checkHost(host)) !== undefined;
    const alternativeNames = parsed.subjectAltName?.split(', ') ?? [];
    return { subject, alternativeNames, origin, isForHost, invalidity };
  }
}
