import { Errors, KafkaError } from '../../../protocol/errors.ts';

/** Throws `INVALID_REQUEST` for a blank string. Null is allowed. */
export function refuseEmpty(value: string | null, name: string): void {
  if (value?.trim() === '') throw invalidRequest(`${name} can't be empty.`);
}

export function invalidRequest(message: string): KafkaError {
  return new KafkaError(Errors.INVALID_REQUEST, message);
}
