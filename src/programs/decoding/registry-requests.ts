/* Requests for the subjects of a registry with Confluent's API. They reject with `ToolError` or `RegistryAway`. */
import { ToolError } from '../../common/base/tool-error.ts';
import type { HttpAnswer, HttpRequest } from '../../common/runtime/runtime.ts';
import {
  isCount,
  isFields,
  type JsonFields,
  referencesOf,
} from '../../common/schemas/topic/schema-content.ts';
import { escaped, type SchemaRegistry } from './schema-registry.ts';
import type { Version } from './schema-text.ts';

const LIST_ITEMS_MAX = 1_000_000;

export type Ask = (method: HttpRequest['method'], path: string, body?: unknown) => Promise<unknown>;

/** An answer of the registry with an error code. */
export class Refusal extends ToolError {
  readonly status: number;
  readonly code: unknown;
  readonly headers: HttpAnswer['headers'];

  constructor(status: number, answer: unknown, headers?: HttpAnswer['headers']) {
    const { message, error_code: code = status } = isFields(answer) ? answer : ({} as JsonFields);
    const advice = status === 401 ? ' Put that key into a file, and name it with --decoder-config.' : '';
    super(
      `the registry has refused it with ${code}: ${typeof message === 'string' ? message : 'no reason is given.'}${advice}`,
    );
    this.status = status;
    this.code = code;
    this.headers = headers;
  }
}

export function askOf(registry: SchemaRegistry): Ask {
  return async (method, path, body) => {
    const { status, headers, json } = await registry.call(method, path, body);
    if (status !== 200) throw new Refusal(status, json, headers);
    return json;
  };
}

export function noRegistry(): ToolError {
  return new ToolError('the answer is not that of a schema registry. Check --schema-registry');
}

/**
 * Reads all pages of a list. The registry chooses their length, so a short page is not the end. The list ends with a
 * page that has nothing new, which is also the second page of a registry that ignores `offset`, or at `countMax` items.
 */
export async function readList<Item>(
  ask: Ask,
  path: string,
  itemOf: (answer: unknown) => Item,
  countMax = Number.POSITIVE_INFINITY,
): Promise<Item[]> {
  const items = new Map<string, Item>();
  for (let offset = 0, known = -1; known < items.size && items.size < countMax;) {
    if (offset > LIST_ITEMS_MAX)
      throw new ToolError(`the list ${path} has more than ${LIST_ITEMS_MAX} items`);
    const page = await ask(
      'GET',
      offset === 0 ? path : `${path}${path.includes('?') ? '&' : '?'}offset=${offset}`,
    );
    if (!Array.isArray(page)) throw noRegistry();
    known = items.size;
    for (const item of page.map(each => itemOf(each))) items.set(JSON.stringify(item), item);
    offset += page.length;
  }
  return [...items.values()];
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
