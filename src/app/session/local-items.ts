/** Wraps `localStorage`, which may be full or blocked, with a fallback in memory. */

/**
 * The items that the browser has refused to store. They are kept for as long as the page lives, so
 * that a sign-out that could not be stored is still known to the next session that this page opens.
 */
const unstored = new Map<string, string>()

export const readItem = (key: string): string | undefined => unstored.get(key) ?? storedItem(key)

/** Stores an item, or removes it for `undefined`. */
export function writeItem(key: string, text: string | undefined): void {
  unstored.delete(key)
  try {
    if (text === undefined) localStorage.removeItem(key)
    else localStorage.setItem(key, text)
  } catch {
    if (text !== undefined) unstored.set(key, text)
    // The old value is removed, or a full storage would go on naming the last user as logged in.
    if (storedItem(key) !== undefined) localStorage.removeItem(key)
  }
}

function storedItem(key: string): string | undefined {
  try {
    return localStorage.getItem(key) ?? undefined
  } catch {
    return undefined
  }
}
