/* The page is light or dark as the system is, unless the user has chosen the other. The browser keeps that choice. */

const KEY = 'odradek-theme';

export function applyTheme(): void {
  try {
    document.documentElement.dataset.theme = localStorage.getItem(KEY) ?? 'system';
  } catch {
    // The browser allows no storage: follow the system.
  }
}

export function switchTheme(): void {
  const { dataset } = document.documentElement;
  const other = matchMedia('(prefers-color-scheme: dark)').matches ? 'light' : 'dark';
  dataset.theme = dataset.theme === other ? 'system' : other;
  try {
    localStorage.setItem(KEY, dataset.theme);
  } catch {
    // The browser allows no storage: the choice lasts until the page is loaded again.
  }
}
