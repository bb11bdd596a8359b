/** The text that is shown in place of a secret. */
export const HIDDEN = '(hidden)';

const PEM_KEY = /-----BEGIN [A-Z ]*PRIVATE KEY-----[\s\S]*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)/g;
/** In base64, DER begins with `MI`, `MHc`, `MEE` or `MC4`, PEM with `LS0tLS1`, and JKS with `/u3+7Q`. */
const BASE64_KEY = /(?<![A-Za-z\d])(?:MI[A-Z]|MHc|MEE|MC4|LS0tLS1|\/u3\+7Q)[A-Za-z\d+/]{56}[A-Za-z\d+/= ]*/g;
/** The value of `password=...` and similar assignments, with or without quotes. */
const ASSIGNED_SECRET = /((?:password|passphrase|secret|secret\.key|\buser_\w+)=)(?:"[^"]*"|[^\s'&]+)/gi;
const URL_PASSWORD = /(:\/\/[^\s/:@]*:)[^\s/]+(?=@)/g;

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
