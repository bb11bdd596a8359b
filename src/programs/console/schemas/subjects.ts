import { ToolError } from '../../../common/base/tool-error.ts';
import {
  askOf,
  levelOf,
  Refusal,
  readVersion,
  subjectNames,
  versionsOf,
} from '../../decoding/registry-requests.ts';
import type { SchemaRegistry } from '../../decoding/schema-registry.ts';
import type { Version } from '../../decoding/schema-text.ts';
import { ProblemError } from '../problem.ts';

/** The subjects of a registry, whoever asks, without deleted versions. Methods may reject with `RegistryAway`. */
export interface Subjects {
  names(): Promise<readonly string[]>;
  versionsOf(subject: string): Promise<readonly number[]>;
  /** `undefined` if there is none. An alias or a context may lead to a version of another subject. */
  version(subject: string, version: number | 'latest'): Promise<Version | undefined>;
  levelOf(subject: string): Promise<string | undefined>;
}

export function subjectsAt(registry: SchemaRegistry): Subjects {
  const ask = askOf(registry);
  const orMissing = (error: unknown): undefined =>
    error instanceof Refusal && error.status === 404 ? undefined : fail(error);
  return {
    names: () => subjectNames(ask).catch(fail),
    versionsOf: async subject => (await versionsOf(ask, subject).catch(orMissing)) ?? [],
    version: (subject, version) => readVersion(ask, subject, version).catch(orMissing),
    levelOf: subject => levelOf(ask, subject),
  };
}

function fail(error: unknown): never {
  if (!(error instanceof ToolError)) throw error;
  const code = error instanceof Refusal && error.status >= 500 ? 'unreachable' : 'refused';
  throw new ProblemError(code, `The console cannot read the schemas: ${error.message}`);
}
