/**
 * Evicts private pages from the browser's back/forward cache. Ben opens a receipt by its URL,
 * returns to the app, and is removed from the household. The Back button would still show him the
 * receipt, because Chromium keeps even a page with `no-store` in memory, until a cookie of its site
 * changes. So whenever its user's rights may have changed, a session sets a cookie, and deletes it
 * again at once.
 */
export function dropPrivatePagesKeptForBack(): void {
  try {
    for (const seconds of [1, 0])
      document.cookie = `dynamesh-rights=new; path=/; max-age=${seconds}`
  } catch {
    // A page that may set no cookie, as in a sandbox, has no login by a cookie either.
  }
}
