/**
 * URLs in `join`, like `https://shop.example`. This file does not import libp2p: options are
 * checked before that is loaded.
 */

export function isUrl(text: string): boolean {
  return /^https?:\/\//i.test(text)
}

/** Why a URL cannot be joined by, or `undefined` when it can. */
export function checkUrl(text: string): string | undefined {
  if (!URL.canParse(text)) return 'it is not a valid URL; an example is https://shop.example'
  // These parts may hold secrets, and addresses are logged.
  return /[@?#]/.test(text)
    ? 'a URL to join by has no user, query or fragment; an example is https://shop.example'
    : undefined
}
