import { HIDDEN, SECRET_PATTERNS } from '../../common/config/values/secret-text.ts';
import { REFUSED_RECORDS_CAUSE } from '../../common/schemas/check/causes.ts';

/** A shorter secret is hidden only where it stands alone: the password `kafka` must not change the host `kafka-1`. */
const LONG_SECRET_MIN = 8;
/** Values that are too common to be hidden wherever they appear, such as those of a plug-in's other keys. */
const COMMON = /^(true|false|[\d.-]{0,5}|.{1,2})$/i;
/** `name=value`, as in a JAAS entry or the query of a URL. */
const ASSIGNMENT = /([\w.-]{1,100})\s*=\s*(?:"((?:[^"\\]|\\.)*)"|'([^']*)'|([^\s;&,]+))/g;
/** The user and the password before a host. */
const USER_INFO = /(?:^|\/\/|,)([^\s/:,]*)(?::(?!\/\/)(\S*))?@/g;

const SECRET_NAME =
  'password|passwd|passphrase|secret|token|hmac|authorization|jaas[._]config|(?:access|api|private)[._-]?key';
/** The name of a field or of a variable that holds a secret. */
export const SECRET_FIELD = new RegExp(`(?:${SECRET_NAME})$`, 'i');

/** A value in escaped quotes, as in a line of JSON, or in quotes, or without any. */
const VALUE = /\\"[^"]*"|"(?:[^"\\]|\\.)*"|'[^']*'|[^\s&]+/.source;

/** The usual forms of secrets that no setting of this machine has. Group 1 is the text before the secret. */
const SECRET_FORMS: readonly RegExp[] = [
  ...SECRET_PATTERNS,
  // `password=...` and `"password": ...`.
  new RegExp(`((?:${SECRET_NAME}|\\buser_\\w+)(?:\\\\?["']\\s*:|\\s*=)\\s*)(?:${VALUE})`, 'gi'),
  /\b((?:Bearer|Basic) )(?=[a-z]*[A-Z\d])[\w.~+/=-]{8,}/g,
  /(?<![\w.])((?:password|passphrase|secret): )\S+/gi,
  // A JSON web token, the id of an access key of AWS, and a line of PEM.
  /\beyJ[\w-]+\.[\w-]+\.[\w-]*/g,
  /\bA[KS]IA[A-Z\d]{16}\b/g,
  /[A-Za-z\d+/]{64,}=*/g,
  // The credentials and the query of a URL.
  /(:\/\/)[^\s/"']+(?=@)/g,
  /(:\/\/[^\s?"']{1,2000}\?)[^\s"']+/g,
  // A user's module may quote a password in its error, and the path of a bad field may have a record's keys.
  /(it threw: ).*/g,
  new RegExp(`(${REFUSED_RECORDS_CAUSE}.*?\\bproblem\\b["=:]*).*`, 'g'),
];

/**
 * Hides secrets in free text, such as log lines and error messages, for which no allow-list is possible. It hides the
 * values that it has learnt from settings, and the usual forms of secrets. So all settings must be read before its
 * first use.
 */
export class Redactor {
  private readonly secrets = new Set<string>();
  private pattern: RegExp | undefined;

  /** Learns a value that may be secret, and the credentials of the addresses in it. */
  learn(value: string): void {
    this.add(value.trim());
    for (const [, user, password] of value.matchAll(USER_INFO)) this.add(password ?? user!);
  }

  /** Also learns each part that a message could quote by itself: a line of a key, or an option of a JAAS entry. */
  learnWithParts(value: string): void {
    this.learn(value);
    for (const line of value.split('\n')) this.add(line.trim());
    for (const [base64] of value.matchAll(/[A-Za-z\d+/]{32,64}/g)) this.add(base64);
    for (const [, name, doubleQuoted, quoted, bare] of value.matchAll(ASSIGNMENT)) {
      if (name === 'username') continue;
      const text = (doubleQuoted ?? quoted ?? bare)!;
      this.add(text);
      this.add(text.replace(/\\(.)/g, '$1'));
    }
  }

  /** Every pattern looks at the original text, because hiding one match could cut off the start of another. */
  text(text: string): string {
    this.pattern ??= patternOf(this.secrets);
    const ranges = [this.pattern, ...SECRET_FORMS]
      .flatMap(form => (text.search(form) < 0 ? [] : [...text.matchAll(form)]))
      .map(({ 0: whole, 1: before = '', index }) => [index + before.length, index + whole.length] as const)
      .sort(([a], [b]) => a - b);
    let shown = '';
    let position = 0;
    for (const [start, end] of ranges) {
      if (start > position || shown === '') shown += text.slice(position, start) + HIDDEN;
      position = Math.max(position, end);
    }
    return shown + text.slice(position);
  }

  /** JSON of `value`. Its strings are redacted before they are escaped, so the result is always valid. */
  json(value: unknown, indent?: number): string {
    return JSON.stringify(value, (name, each) => this.field(name, each), indent);
  }

  private field(name: string, value: unknown): unknown {
    if (value instanceof Error) return { error: value.message };
    if (value instanceof Map) return Object.fromEntries(value);
    if (typeof value === 'bigint') return String(value);
    if (value && SECRET_FIELD.test(name) && typeof value !== 'boolean') return HIDDEN;
    if (typeof value === 'string') return this.text(value);
    const { msg, message, details } = (value ?? {}) as Record<string, object | string | undefined>;
    if (msg === REFUSED_RECORDS_CAUSE) return { ...(value as object), problem: HIDDEN };
    if (message === REFUSED_RECORDS_CAUSE)
      return { ...(value as object), details: { ...(details as object), problem: HIDDEN } };
    return value;
  }

  private add(secret: string): void {
    if (COMMON.test(secret)) return;
    const encoded = new URLSearchParams([['', secret]]).toString().slice(1);
    for (const form of [secret, JSON.stringify(secret).slice(1, -1), encoded]) this.secrets.add(form);
    this.pattern = undefined;
  }
}

/** A longer text is cut, because a regular expression has a limited size. Its lines are secrets of their own. */
const SECRET_LENGTH_MAX = 1_000;

function patternOf(secrets: ReadonlySet<string>): RegExp {
  const choices = [...secrets]
    .sort((a, b) => b.length - a.length)
    .map(secret => {
      const literal = RegExp.escape(secret.slice(0, SECRET_LENGTH_MAX));
      return secret.length >= LONG_SECRET_MIN ? literal : `(?<![\\w./-])${literal}(?![\\w/-]|\\.\\w)`;
    });
  return new RegExp(choices.join('|') || '(?!)', 'g');
}
