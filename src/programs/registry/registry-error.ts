/** Confluent's error codes. The first three digits are the HTTP status. */
export const Codes = {
  BAD_REQUEST: 400,
  NO_LOGIN: 401,
  NO_PATH: 404,
  WRONG_METHOD: 405,
  NOT_ACCEPTABLE: 406,
  WRONG_CONTENT_TYPE: 415,
  NO_BODY: 422,
  TOO_MANY: 429,
  INTERNAL: 500,
  DENIED: 40301,
  NO_SUBJECT: 40401,
  NO_VERSION: 40402,
  NO_SCHEMA: 40403,
  SUBJECT_DELETED: 40404,
  SUBJECT_NOT_DELETED: 40405,
  VERSION_DELETED: 40406,
  VERSION_NOT_DELETED: 40407,
  NO_CONFIG: 40408,
  NO_MODE: 40409,
  INCOMPATIBLE: 40901,
  INVALID_SCHEMA: 42201,
  INVALID_VERSION: 42202,
  INVALID_LEVEL: 42203,
  INVALID_MODE: 42204,
  NOT_PERMITTED: 42205,
  REFERENCED: 42206,
  INVALID_SUBJECT: 42208,
  TOO_LARGE: 42209,
  CONTEXT_NOT_EMPTY: 42211,
  STORE_FAILED: 50001,
  TIMED_OUT: 50002,
} as const;

/** A failure that is an answer of the API. */
export class RegistryError extends Error {
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }

  get status(): number {
    return Number(String(this.code).slice(0, 3));
  }
}

export function noSubject(subject: string): RegistryError {
  return new RegistryError(Codes.NO_SUBJECT, `Subject '${subject}' not found.`);
}

export function noVersion(subject: string, version: number | 'latest'): RegistryError {
  return new RegistryError(Codes.NO_VERSION, `Version ${version} not found in subject '${subject}'.`);
}
