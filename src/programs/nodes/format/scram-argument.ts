import { type MetadataRecord, metadataRecord } from '../../../broker/metadata/records/metadata-record.ts';
import {
  SCRAM_ITERATIONS_MAX,
  SCRAM_ITERATIONS_MIN,
  SCRAM_MECHANISMS,
  saltedPassword,
  scramKeys,
  type ScramMechanism,
  scramMechanism,
  scramSalt,
} from '../../../common/security/sasl/scram-credential.ts';
import { ToolError } from '../../../common/base/tool-error.ts';

const COMPONENTS: readonly string[] = ['name', 'password', 'salt', 'saltedpassword', 'iterations'];

/** A user with its salted password. */
export interface ScramUser {
  readonly name: string;
  readonly mechanism: ScramMechanism;
  readonly salt: Buffer;
  readonly saltedPassword: Buffer;
  readonly iterations: number;
}

/** The record of one `--add-scram`. Throws {@link ToolError}, which never repeats a password. */
export function parseScramArgument(argument: string, randomBytes: (size: number) => Buffer): MetadataRecord {
  const { name, mechanism, salt, saltedPassword: salted, iterations } = parseScramUser(argument, randomBytes);
  const keys = scramKeys(mechanism, salted, salt, iterations);
  return metadataRecord('UserScramCredentialRecord', { name, mechanism: mechanism.type, ...keys });
}

/**
 * Parses `SCRAM-SHA-256=[name=alice,password=secret,iterations=8192]`, or the same with `salt` and `saltedpassword` in
 * base64 in place of the password. Throws {@link ToolError}, which never repeats a password.
 */
export function parseScramUser(argument: string, randomBytes: (size: number) => Buffer): ScramUser {
  const [, name = '', inner] = /^([^=]*)=\[(.*)\]$/s.exec(argument.trim()) ?? [];
  if (inner === undefined) throw problem("it must be of the form 'MECHANISM=[name=...,password=...]'");
  const mechanism = scramMechanism(name);
  if (mechanism === undefined) {
    const known = SCRAM_MECHANISMS.map(each => each.name).join(' and ');
    throw problem(`the mechanism is none of ${known}`);
  }
  const components = componentsOf(inner);
  const user = components.get('name');
  if (user === undefined || user === '') throw problem("'name' is missing");

  const iterations = Number(components.get('iterations') ?? SCRAM_ITERATIONS_MIN);
  if (
    !Number.isInteger(iterations) ||
    iterations < SCRAM_ITERATIONS_MIN ||
    iterations > SCRAM_ITERATIONS_MAX
  ) {
    throw problem(`'iterations' must be between ${SCRAM_ITERATIONS_MIN} and ${SCRAM_ITERATIONS_MAX}`);
  }
  const givenSalt = bytesOf(components, 'salt');
  const salt = givenSalt ?? scramSalt(randomBytes);
  const password = components.get('password');
  const givenSalted = bytesOf(components, 'saltedpassword');
  if (password === undefined && givenSalted === undefined) {
    throw problem("one of 'password' and 'saltedpassword' is needed");
  }
  if (password === undefined && givenSalt === undefined) throw problem("'saltedpassword' needs its 'salt'");
  const salted =
    password === undefined ? givenSalted! : saltedPassword(mechanism, password, salt, iterations);
  return { name: user, mechanism, salt, saltedPassword: salted, iterations };
}

function componentsOf(text: string): Map<string, string> {
  const components = new Map<string, string>();
  for (const component of text.split(',')) {
    const [, key = '', value] = /^([^=]*)=(.*)$/s.exec(component) ?? [];
    if (value === undefined || !COMPONENTS.includes(key)) {
      throw problem(
        `between the brackets there may be ${COMPONENTS.join(', ')}, each as key=value, without blanks`,
      );
    }
    components.set(key, /^".*"$/s.test(value) ? value.slice(1, -1) : value);
  }
  return components;
}

function bytesOf(components: ReadonlyMap<string, string>, key: string): Buffer | undefined {
  const text = components.get(key);
  if (text === undefined) return undefined;
  if (!/^[a-zA-Z0-9+/]*={0,2}$/.test(text)) throw problem(`'${key}' is not in base64`);
  return Buffer.from(text, 'base64');
}

function problem(text: string): ToolError {
  return new ToolError(`--add-scram: ${text}`);
}
