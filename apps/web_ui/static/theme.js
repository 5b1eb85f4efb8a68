// The switch between light and dark. The choice lasts, and applies to the tour too.
import { element } from "./markup.js";

const key = "synod-theme",
  { style } = document.documentElement;

/**
 * A browser may refuse the storage. The choice then lasts only as long as the page.
 * @param {(storage: Storage) => unknown} use
 */
function withStorage(use) {
  try {
    use(localStorage);
  } catch (error) {
    if (!(error instanceof DOMException)) throw error;
  }
}

export function offerThemes() {
  withStorage((storage) => (style.colorScheme = storage.getItem(key) ?? ""));
  element("theme").addEventListener("click", () => {
    const isDark = style.colorScheme ? style.colorScheme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
    style.colorScheme = isDark ? "light" : "dark";
    withStorage((storage) => storage.setItem(key, style.colorScheme));
  });
}
