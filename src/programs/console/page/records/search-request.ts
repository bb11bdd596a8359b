import type { Formats, SearchRequest } from '../../api.ts';
import { parameter } from '../state/place.ts';
import { numberList } from '../ui/fields.ts';

/** The formats that the URL names. */
export function chosenFormats(): Formats {
  const [keyFormat, valueFormat] = [parameter('keyFormat'), parameter('valueFormat')];
  return { ...(keyFormat && { keyFormat }), ...(valueFormat && { valueFormat }) };
}

/** The search that the URL describes. The parameters have the names of the request's fields. */
export function requestOf(topic: string): SearchRequest {
  const request: SearchRequest = { topic, ...chosenFormats() };
  for (const name of ['text', 'key', 'header', 'where', 'fromOffset', 'toOffset'] as const) {
    const value = parameter(name);
    if (value) request[name] = value;
  }
  for (const name of ['fromTime', 'toTime'] as const) {
    if (parameter(name)) request[name] = Number(parameter(name));
  }
  for (const name of ['ignoreCase', 'uncommitted', 'latestPerKey'] as const) {
    if (parameter(name)) request[name] = true;
  }
  const partitions = parameter('partitions');
  if (partitions) request.partitions = numberList(partitions);
  if (parameter('order') === 'oldest') request.order = 'oldest';
  return request;
}
