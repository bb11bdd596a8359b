import { Ajv, type ErrorObject } from 'ajv';
import { nearest } from '../../../common/config/edit-distance.ts';
import type { FileProblem } from '../file-problem.ts';
import { FILE_SCHEMA } from './file-schema.ts';
import type { PlacedDocument } from './yaml-documents.ts';

const TYPE_NAMES: Readonly<Record<string, string>> = {
  object: 'a map of fields',
  array: 'a list',
  string: 'a text',
  integer: 'a whole number',
  number: 'a number',
  boolean: 'true or false',
};

/** Returns a function that lists the places where a document violates {@link FILE_SCHEMA}. It never quotes a value. */
export function schemaCheck(): (document: PlacedDocument) => FileProblem[] {
  const ajv = new Ajv({
    allErrors: true,
    verbose: true,
    allowUnionTypes: true,
    meta: false,
    validateSchema: false,
    code: { optimize: false },
  });
  const validate = ajv.compile(FILE_SCHEMA);
  return document =>
    validate(document.data) ? [] : validate.errors!.map(error => problemOf(document, error));
}

function problemOf(document: PlacedDocument, error: ErrorObject): FileProblem {
  let { data, place } = document;
  let subject = 'the document';
  for (const step of error.instancePath.split('/').slice(1)) {
    const key = step.replaceAll('~1', '/').replaceAll('~0', '~');
    subject = Array.isArray(data) ? `an entry of ${subject}` : key;
    place = document.placeOf(data as object, key);
    data = (data as Record<string, unknown>)[key];
  }
  const { title, properties = {} } = error.parentSchema as { title?: string; properties?: object };
  if (error.keyword !== 'additionalProperties')
    return { place, message: `${subject} ${demandOf(error, title)}` };
  const field: string = error.params.additionalProperty;
  const known = Object.keys(properties).filter(name => name !== '$schema');
  const meant = nearest(field, known);
  const advice = meant === undefined ? `The fields are ${known.join(', ')}` : `Did you mean ${meant}?`;
  return {
    place: document.placeOf(data as object, field),
    message: `${subject} has no field ${field}. ${advice}`,
  };
}

function demandOf({ keyword, params, message, data }: ErrorObject, title: string | undefined): string {
  if (keyword === 'required') return `lacks the field ${params.missingProperty}`;
  if (keyword === 'enum') return `must be one of ${params.allowedValues.join(', ')}`;
  if (keyword === 'const') return `must be ${params.allowedValue}, or be left out`;
  if (keyword === 'maxLength') return `must have at most ${params.limit} characters`;
  if (keyword === 'type' && params.type === 'string' && typeof data !== 'object')
    return 'must be a text: put it in quotes';
  if (title !== undefined) return `must be ${title}`;
  if (keyword === 'type')
    return `must be ${[params.type]
      .flat()
      .map(type => TYPE_NAMES[type])
      .join(' or ')}`;
  return ['minLength', 'minItems', 'minProperties'].includes(keyword) ? 'must not be empty' : message!;
}
