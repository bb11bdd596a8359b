import { resolve } from 'node:path';
import type { ConfigMachine } from '../properties/config-references.ts';
import { type JaasEntry, type JaasSections, parseJaasSections } from './jaas-config.ts';
import { javaPropertiesOf } from '../java-properties.ts';
import type { Parsed } from '../listeners.ts';
import { decodeText } from '../properties/text-encoding.ts';

const FILE_PROPERTY = 'java.security.auth.login.config';

/** The JAAS file of the Java virtual machine, which Apache Kafka reads where `sasl.jaas.config` is not set. */
export interface JaasFile {
  readonly path: string;
  /** A problem counts only when a login needs the file. It quotes no part of the file. */
  readonly sections: Parsed<JaasSections>;
}

/** Reads the file that `-Djava.security.auth.login.config` names; `undefined` if it names none. */
export function readJaasFile(
  { environment, readFile }: Pick<ConfigMachine, 'environment' | 'readFile'>,
  workingDirectory: string,
): JaasFile | undefined {
  const properties = systemProperties(environment, workingDirectory);
  const location = properties.get(FILE_PROPERTY);
  if (!location) return undefined;
  // A second equals sign tells Java to read no other JAAS file. The location may be a file URL.
  const path = resolve(workingDirectory, location.replace(/^=/, '').replace(/^file:/, ''));
  let bytes: Uint8Array;
  try {
    bytes = readFile(path);
  } catch (error) {
    const reason = (error as { code?: string }).code ?? String(error);
    return { path, sections: { ok: false, problem: `it cannot be read (${reason})` } };
  }
  return { path, sections: parseJaasSections(decodeText(bytes), properties) };
}

/** The krb5.conf that `-Djava.security.krb5.conf` names; `undefined` if it names none. */
export function kerberosFileOf(
  environment: ConfigMachine['environment'],
  workingDirectory: string,
): string | undefined {
  const location = systemProperties(environment, workingDirectory).get('java.security.krb5.conf');
  return location ? resolve(workingDirectory, location) : undefined;
}

function systemProperties(
  environment: ConfigMachine['environment'],
  workingDirectory: string,
): Map<string, string> {
  const properties = new Map([
    ['/', '/'],
    ['file.separator', '/'],
    ['user.dir', workingDirectory],
  ]);
  if (environment['HOME'] !== undefined) properties.set('user.home', environment['HOME']);
  return new Map([...properties, ...javaPropertiesOf(name => environment[name])]);
}

/**
 * Joins the entries of `loginModule` in the first of the sections `names` that the file has; `undefined` if it has
 * none. As in Apache Kafka, the first value of an option counts, and user and password are the first ones in the whole
 * section, whichever module has them.
 */
export function loginOfSections(
  sections: JaasSections,
  names: readonly string[],
  loginModule: string,
): JaasEntry | undefined {
  const entries = names.map(name => sections.get(name)).find(section => section?.length) ?? [];
  const own = entries.filter(entry => entry.loginModule === loginModule);
  if (own.length === 0) return undefined;
  const options = new Map(own.toReversed().flatMap(entry => [...entry.options]));
  for (const name of ['username', 'password']) {
    const first = entries.find(entry => entry.options.has(name));
    if (first !== undefined) options.set(name, first.options.get(name)!);
  }
  return { loginModule, options };
}
