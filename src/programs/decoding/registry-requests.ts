/* Requests for the subjects of a registry with Confluent's API. They reject with `ToolError` or `RegistryAway`. */
import { ToolError } from '../../common/base/tool-error.ts';
import type { HttpRequest } from '../../common/runtime/runtime.ts';
import {
  isCount,
  isFields,
  type JsonFields,
  referencesOf,
} from '../../common/schemas/topic/schema-content.ts';
import { escaped, type SchemaRegistry } from './schema-registry.ts';
import type { Version } from './schema-text.ts';

export type Ask = (method: HttpRequest['method'], path: string, body?: unknown) => Promise<unknown>;

/** An answer of the registry with an error code. */
export class Refusal extends ToolError {
  readonly status: number;
  readonly code: unknown;

  constructor(status: number, answer: unknown) {
    const { message, error_code: code = status } = isFields(answer) ? answer : ({} as JsonFields);
    const advice = status === 401 ? ' Put that key into a file, and name it with --decoder-config.' : '';
    super(
      `the registry has refused it with ${code}: ${typeof message === 'string' ? message : 'no reason is given.'}${advice}`,
    );
    this.status = status;
    this.code = code;
  }
}

export function askOf(registry: SchemaRegistry): Ask {
  return async (method, path, body) => {
    const { status, json } = await registry.call(method, path, body);
    if (status !== 200) throw new Refusal(status, json);
    return json;
  };
}

export function noRegistry(): ToolError {
  return new ToolError('the answer is not that of a schema registry. Check --schema-registry');
}

export function versionIn(answer: unknown): Version {
  const {
    subject,
    version,
    id,
    schemaType = 'AVRO',
    schema,
    references = [],
  } = isFields(answer) ? answer : ({} as JsonFields);
  if (typeof subject !== 'string' || !isCount(version) || !isCount(id) || typeof schema !== 'string')
    throw noRegistry();
  return {
    subject,
    version,
    id,
    schemaType: String(schemaType),
    references: referencesOf(references) ?? [],
    schema,
  };
}

export async function readVersion(
  ask: Ask,
  subject: string,
  version: string | number = 'latest',
): Promise<Version> {
  return versionIn(await ask('GET', `/subjects/${escaped(subject)}/versions/${escaped(String(version))}`));
}

export async function versionsOf(ask: Ask, subject: string, query = ''): Promise<number[]> {
  const versions = await ask('GET', `/subjects/${escaped(subject)}/versions${query}`);
  if (!Array.isArray(versions) || !versions.every(isCount)) throw noRegistry();
  return versions;
}

export async function subjectNames(ask: Ask, query = ''): Promise<string[]> {
  const names = await ask('GET', `/subjects${query}`);
  if (!Array.isArray(names) || !names.every(name => typeof name === 'string')) throw noRegistry();
  return names;
}

/** The level of compatibility in effect; `undefined` if the registry does not tell it. */
export async function levelOf(ask: Ask, subject: string): Promise<string | undefined> {
  const config = await ask('GET', `/config/${escaped(subject)}?defaultToGlobal=true`).catch(
    (error: unknown) => {
      if (!(error instanceof Refusal)) throw error;
    },
  );
  const level = isFields(config) ? config['compatibilityLevel'] : undefined;
  return typeof level === 'string' ? level : undefined;
}
