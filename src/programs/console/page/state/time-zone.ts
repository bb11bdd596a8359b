/* The page shows and reads times in the browser's zone, or in UTC if the user has chosen that. */

const KEY = 'odradek-zone';

export function applyZone(): void {
  try {
    document.documentElement.dataset.zone = localStorage.getItem(KEY) ?? 'local';
  } catch {
    // The browser allows no storage: begin with its zone.
  }
}

export function isUtc(): boolean {
  return document.documentElement.dataset.zone === 'utc';
}

/** The caller renders the page again. */
export function switchZone(): void {
  const zone = isUtc() ? 'local' : 'utc';
  document.documentElement.dataset.zone = zone;
  try {
    localStorage.setItem(KEY, zone);
  } catch {
    // The browser allows no storage: the choice lasts until the page is loaded again.
  }
}

/** The label of a column or a field that holds a time. */
export function timeLabel(): string {
  return isUtc() ? 'Time (UTC)' : 'Local time';
}

/** Reads the value of a field of the type `datetime-local`. */
export function typedTime(text: string): Date {
  return new Date(isUtc() ? `${text}Z` : text);
}

/** The start of the day that was so many days ago, in ms. A day need not have 24 hours. */
export function midnight(daysAgo: number): number {
  const date = new Date();
  if (isUtc()) return date.setUTCHours(-24 * daysAgo, 0, 0, 0);
  return new Date(date.getFullYear(), date.getMonth(), date.getDate() - daysAgo).getTime();
}
