/** The text that is shown in place of a secret. */
export const HIDDEN = '(hidden)';

const PEM_KEY = /-----BEGIN [A-Z ]*PRIVATE KEY-----[\s\S]*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)/g;
/** The first bytes of a key or store in base64: DER with a version number (three forms of length), PEM, and JKS. */
const BASE64_KEY =
  /(?:MII..[AQgw]IBA|MI[GH].AgE|M[C-H].CAQ|LS0tLS1CRUdJ|\/u3\+7Q)[A-Za-z\d+/]{40}[A-Za-z\d+/= ]*/g;
/** The value of `password=...` and similar assignments, with or without quotes. */
const ASSIGNED_SECRET = /((?:password|passphrase|secret|secret\.key|\buser_\w+)=)(?:"[^"]*"|[^\s'&]+)/gi;
const URL_PASSWORD = /(:\/\/[^\s/:@]*:)[^\s/]+(?=@)/g;

/** The patterns of {@link withoutSecrets}. Group 1, if there is one, is the text before the secret. */
export const SECRET_PATTERNS: readonly RegExp[] = [PEM_KEY, BASE64_KEY, ASSIGNED_SECRET, URL_PASSWORD];

/** Whether `text` contains a private key or a key store, as PEM or in base64. */
export function hasKeyMaterial(text: string): boolean {
  return text.search(PEM_KEY) >= 0 || text.search(BASE64_KEY) >= 0;
}

/**
 * Hides the secrets in a value, or in a message that quotes one. It is for keys that are not secret themselves: a
 * private key is pasted in place of its path, or a stray backslash appends the next line, which has a password.
 */
export function withoutSecrets(text: string): string {
  return text
    .replace(PEM_KEY, HIDDEN)
    .replace(BASE64_KEY, HIDDEN)
    .replace(ASSIGNED_SECRET, `$1${HIDDEN}`)
    .replace(URL_PASSWORD, `$1${HIDDEN}`);
}
