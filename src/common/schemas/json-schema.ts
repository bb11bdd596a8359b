import type * as Ajv from 'ajv/dist/2020.js';
import { MalformedError } from '../base/bytes/byte-reader.ts';
import { requiredModule } from '../base/optional-module.ts';
import { correctKeywords } from './ajv-corrections.ts';
import { parseJson } from './exact-json.ts';
import { memberOf, pointerKeys } from './json-documents.ts';
import type { ExactRule } from './json-exact-rules.ts';
import { isList, type JsonInput, JsonNumber, Misfit, parseJsonInput } from './json-input.ts';
import { JsonTranslation } from './json-translation.ts';
import { checkParsedSize, WorkLimit } from './limits.ts';
import type { SchemaSource } from './schema-source.ts';

/** The most references and choices that the check of one value follows. */
const STEPS_MAX = 500_000;
const CODE_CHARACTERS_MAX = 32 * 1024 * 1024;
/** Without `loopRequired`, ajv does not notice that a property with an empty name is missing. */
const OPTIONS = { strict: false, meta: false, validateSchema: false, inlineRefs: false, loopRequired: 1 };

/** Call it before a time limit begins, which could leave a library half loaded. */
export function loadJsonLibraries(): typeof Ajv {
  requiredModule('re2js');
  return requiredModule('ajv/dist/2020.js');
}

/**
 * Checks values against a JSON Schema of the drafts 4 to 2020-12 with ajv, without `format`. It fetches no `$ref`.
 * Compiling and checking can take any time, so callers must set a limit.
 */
export class JsonSchema {
  /** Names a rule that cannot be checked. A value that reaches such a rule never passes. */
  readonly uncheckable: string | undefined;
  readonly patternBytes: number;
  private readonly exactRules: readonly ExactRule[];
  private readonly validate: Ajv.ValidateFunction;
  /** The running check. `twins` has the lists and objects of the value, parsed again with all digits. */
  private current:
    | { text: string; value: unknown; steps: number; twins?: Map<unknown, JsonInput> }
    | undefined;

  /** `sources` are the references, and last the schema. Throws `MalformedError`. */
  constructor(sources: readonly SchemaSource[]) {
    const { root, patterns, exactRules, uncheckable, ...traits } = new JsonTranslation(sources);
    const refusals = uncheckable.map(rule => `the schema has ${rule}, which Odradek cannot check`);
    this.uncheckable = refusals[0];
    this.patternBytes = traits.patternBytes;
    this.exactRules = exactRules;
    const { Ajv2020, _ } = loadJsonLibraries();
    const size = new WorkLimit(CODE_CHARACTERS_MAX, 'characters of generated code');
    const measured = (code: string): string => {
      size.spend(code.length);
      return code;
    };
    const regExp = Object.assign((source: string) => patterns.get(source)!, { code: 'pattern' });
    const ajv = new Ajv2020({
      ...OPTIONS,
      logger: false,
      ownProperties: traits.hasInheritedNames,
      code: { regExp, process: measured, optimize: false },
    });
    ajv.opts.unevaluated = traits.hasUnevaluated;
    const define = (
      keyword: string,
      ref: (index: number, data: unknown, parent: unknown, key: string) => boolean,
    ) =>
      ajv.addKeyword({
        keyword,
        error: { message: '', params: ({ schema }) => _`{index: ${schema}}` },
        code(rule) {
          const { gen, schema, data, it } = rule;
          rule.pass(
            _`${gen.scopeValue('keyword', { ref })}(${schema}, ${data}, ${it.parentData}, ${it.parentDataProperty})`,
          );
        },
      });
    define(
      'step',
      () => ++this.current!.steps <= STEPS_MAX || fail(`its check takes more than ${STEPS_MAX} steps`),
    );
    define('exact', (index, data, parent, key) => exactRules[index]!.holds(this.exact(data, parent, key)));
    define('uncheckable', index => fail(refusals[index]!));
    correctKeywords(ajv, loadJsonLibraries());
    try {
      this.validate = ajv.compile(root);
    } catch (error) {
      fail(error instanceof RangeError ? 'it has too many chained rules' : (error as Error).message);
    }
  }

  /** `path` names the value in errors. Throws `MalformedError`. */
  check(text: string, path: string): void {
    checkParsedSize(text.length);
    this.current = { text, value: parseJson(text), steps: 0 };
    try {
      if (this.validate(this.current.value)) return;
    } catch (error) {
      throw error instanceof RangeError ? new MalformedError('its check goes too many levels deep') : error;
    } finally {
      this.current = undefined;
    }
    const errors = this.validate.errors!.splice(0);
    const isChoice = ({ keyword, params }: Ajv.ErrorObject) =>
      /^(anyOf|oneOf|if)$/.test(keyword) && !params['passingSchemas'];
    const causes = isChoice(errors.at(-1)!)
      ? errors.filter(each => !isChoice(each)).slice(0, 3)
      : errors.slice(-1);
    const value = parseJsonInput(text);
    throw new Misfit(causes.map(each => this.sentence(each, value, path)).join('; or '));
  }

  /** `data`, which is `parent[key]`, with the digits that `JSON.parse` drops from numbers beyond 2^53. */
  private exact(data: unknown, parent: unknown, key: string | number): JsonInput {
    if (Array.isArray(data)) return data.map((each, at) => this.exact(each, data, at));
    if (typeof data === 'object' && data !== null)
      return new Map(Object.entries(data).map(([name, each]) => [name, this.exact(each, data, name)]));
    if (typeof data !== 'number') return data as JsonInput;
    if (Math.abs(data) <= Number.MAX_SAFE_INTEGER) return new JsonNumber(String(data));
    const current = this.current!;
    if (current.twins === undefined) {
      current.twins = new Map([[current.value, parseJsonInput(current.text)]]);
      for (const [outer, twin] of current.twins) {
        for (const [name, each] of Object.entries(outer ?? {}))
          if (typeof each === 'object') current.twins.set(each, memberOf(twin, name)!);
      }
    }
    return parent === undefined ? current.twins.get(data)! : memberOf(current.twins.get(parent), key)!;
  }

  private sentence(
    { keyword, params, instancePath, message }: Ajv.ErrorObject,
    root: JsonInput,
    name: string,
  ): string {
    let [value, path] = [root, name];
    for (const key of pointerKeys(instancePath)) {
      path += isList(value) ? `[${key}]` : `.${key}`;
      value = memberOf(value, key) ?? null;
    }
    const must = (wanted: string): string => Misfit.of(path, wanted, value).message;
    const extra = params['additionalProperty'] ?? params['unevaluatedProperty'] ?? params['propertyName'];
    if (extra !== undefined) return `${path}.${extra} is not allowed`;
    if (keyword === 'required') return `${path}.${params['missingProperty']} is missing`;
    if (keyword === 'type') return must(`of the type ${[params['type']].flat().join(' or ')}`);
    if (keyword === 'pattern') return must(`a match of ${params['pattern']}`);
    if (keyword === 'exact') return must(this.exactRules[params['index']]!.wanted);
    if (keyword === 'not') return `${path} fits a "not" of the schema`;
    return `${path} ${keyword === 'false schema' ? 'is not allowed' : message!.replace('NOT', 'not')}`;
  }
}

function fail(message: string): never {
  throw new MalformedError(message);
}
