import { MalformedError } from '../../../../common/base/bytes/byte-reader.ts';
import {
  isList,
  isObject,
  type JsonInput,
  JsonNumber,
  type JsonObject,
} from '../../../../common/schemas/json-input.ts';
import { clipped } from '../../../../common/schemas/limits.ts';
import type { Scope } from '../../../../common/schemas/json-documents.ts';

/** The keywords of one schema. A wrong value is an error if the scope is checked, and otherwise counts as absent. */
export class JsonKeywords {
  readonly json: JsonObject;
  readonly scope: Scope;
  /** A JSON pointer, for errors. */
  readonly path: string;

  constructor(json: JsonObject, scope: Scope, path: string) {
    this.json = json;
    this.scope = scope;
    this.path = path;
  }

  text(keyword: string): string | undefined {
    return this.value(keyword, 'a string', each => typeof each === 'string');
  }

  flag(keyword: string): boolean {
    return this.value(keyword, 'true or false', each => typeof each === 'boolean') ?? false;
  }

  number(keyword: string): JsonNumber | undefined {
    const number = this.value(keyword, 'a number', each => each instanceof JsonNumber);
    if (number && /^m(in|ax)[A-Z]/.test(keyword) && !Number.isInteger(Number(number.text)))
      return this.refuse(keyword, 'an integer');
    return number;
  }

  list(keyword: string): readonly JsonInput[] | undefined {
    return this.value(keyword, 'a list', isList);
  }

  names(keyword: string): readonly string[] | undefined {
    const isNames = (value: JsonInput): value is string[] =>
      isList(value) && value.every(each => typeof each === 'string');
    return this.value(keyword, 'a list of strings', isNames);
  }

  /** The members of the object that is the keyword's value. */
  members(keyword: string): JsonKeywords | undefined {
    const json = this.value(keyword, 'an object', isObject);
    return json && new JsonKeywords(json, this.scope, `${this.path}/${keyword}`);
  }

  refuse(keyword: string, wanted: string): undefined {
    return refuse(this.scope, `${this.path}/${keyword}`, wanted);
  }

  private value<T extends JsonInput>(
    keyword: string,
    wanted: string,
    isRight: (value: JsonInput) => value is T,
  ): T | undefined {
    const value = this.json.get(keyword);
    return value === undefined || isRight(value) ? value : this.refuse(keyword, wanted);
  }
}

export function refuse(scope: Scope, path: string, wanted: string): undefined {
  if (scope.isChecked)
    throw new MalformedError(`${path === '#' ? 'it' : clipped(path, 300)} must be ${wanted}`);
  return undefined;
}
