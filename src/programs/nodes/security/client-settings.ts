import { LOGIN_MECHANISM, type Login, loginEntry, type LoginMechanism } from './secured-configuration.ts';
import { propertyLine } from '../../../common/config/properties/properties-file.ts';

/** How clients reach a listener with logins. */
export interface ListenerAccess {
  /** `host:port` of each broker. */
  readonly brokers: readonly string[];
  readonly login: Login;
  /** {@link LOGIN_MECHANISM} if left out. */
  readonly mechanism?: LoginMechanism;
  /** The listener has no TLS. */
  readonly isPlain?: boolean;
  /** The file with the certificate of the authority. Left out for a public authority. */
  readonly authorityPath?: string | undefined;
}

/** How clients reach a secured cluster that has an authority of its own. */
export interface ClientAccess extends ListenerAccess {
  /** Absolute path of the certificate of the authority, and the certificate itself (PEM). */
  readonly authorityPath: string;
  readonly authority: string;
}

/** The options of `new Kafka({...})`; `ssl.ca` holds the certificate itself. */
export interface KafkajsSettings {
  readonly brokers: string[];
  readonly ssl: { readonly ca: string[] };
  readonly sasl: KafkajsLogin;
}

/** A union with one type for each mechanism, as in the types of kafkajs. */
type KafkajsLogin = {
  [Name in LoginMechanism]: {
    readonly mechanism: Lowercase<Name>;
    readonly username: string;
    readonly password: string;
  };
}[LoginMechanism];

/** Returns a new object each time, because kafkajs stores its login in the object that it is given. */
export function kafkajsSettings(access: ClientAccess): KafkajsSettings {
  const { brokers, login, authority, mechanism = LOGIN_MECHANISM } = access;
  return {
    brokers: [...brokers],
    ssl: { ca: [authority] },
    sasl: {
      mechanism: mechanism.toLowerCase() as 'plain',
      username: login.user,
      password: login.password,
    },
  };
}

/** The lines of a program that makes a client with kafkajs. */
export function kafkajsProgram(access: ListenerAccess): string[] {
  const { brokers, login, authorityPath, isPlain, mechanism = LOGIN_MECHANISM } = access;
  const quoted = JSON.stringify;
  const ssl =
    authorityPath === undefined ? 'true' : `{ ca: [readFileSync(${quoted(authorityPath)}, "utf8")] }`;
  return [
    ...(authorityPath === undefined ? [] : ['import { readFileSync } from "node:fs";']),
    'import { Kafka } from "kafkajs";',
    'const kafka = new Kafka({',
    `  brokers: ${quoted(brokers)},`,
    ...(isPlain ? [] : [`  ssl: ${ssl},`]),
    `  sasl: { mechanism: "${mechanism.toLowerCase()}", username: ${quoted(login.user)}, password: ${quoted(login.password)} },`,
    '});',
  ];
}

/** The settings for librdkafka and its users: kcat, and Confluent's clients for Python, Go and .NET. */
export function librdkafkaSettings(access: ListenerAccess): Record<string, string> {
  return {
    'bootstrap.servers': access.brokers.join(','),
    'security.protocol': access.isPlain ? 'sasl_plaintext' : 'sasl_ssl',
    ...(access.authorityPath !== undefined && { 'ssl.ca.location': access.authorityPath }),
    'sasl.mechanisms': access.mechanism ?? LOGIN_MECHANISM,
    'sasl.username': access.login.user,
    'sasl.password': access.login.password,
  };
}

/** For Java, and for `--command-config` of Kafka's tools. */
export function javaSettings(access: ListenerAccess): Record<string, string> {
  return {
    'bootstrap.servers': access.brokers.join(','),
    'security.protocol': access.isPlain ? 'SASL_PLAINTEXT' : 'SASL_SSL',
    ...(access.authorityPath !== undefined && {
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': access.authorityPath,
    }),
    'sasl.mechanism': access.mechanism ?? LOGIN_MECHANISM,
    'sasl.jaas.config': loginEntry(access.login, access.mechanism),
  };
}

/** The lines of a properties file for Java. */
export function javaLines(access: ListenerAccess): string[] {
  return Object.entries(javaSettings(access)).map(([key, value]) => propertyLine(key, value));
}

export const INLINE_AUTHORITY_KEY = 'ssl.truststore.certificates';

/** The certificates of a PEM file in one line, which Java reads too. */
export function inlineCertificates(pem: string): string {
  return pem.trim().replace(/\s*\n/g, ' ');
}

/** The text of a properties file for Java that names no other file, and so works on any machine. */
export function portableJavaFile(access: ClientAccess): string {
  const lines = [
    ...javaLines({ ...access, authorityPath: undefined }),
    propertyLine('ssl.truststore.type', 'PEM'),
    propertyLine(INLINE_AUTHORITY_KEY, inlineCertificates(access.authority)),
  ];
  return `${lines.join('\n')}\n`;
}

/** The lines of a file for librdkafka, which has no escapes. */
export function librdkafkaLines(access: ListenerAccess): string[] {
  return Object.entries(librdkafkaSettings(access)).map(([key, value]) => `${key}=${value}`);
}
