/**
 * An address as errors and logs may show it: bounded, and without the parts of a URL that may be
 * secret, as in an invite link. A key can have been put into the wrong variable.
 */
export function shownAddress(address: string): string {
  const shown = address
    .slice(0, 100)
    .replace(/(?<=dynamesh-key-).*$/s, '')
    .replace(/[#?].*$/s, '')
    .replace(/\/\/[^/]*@/, '//')
  return shown === address ? shown : `${shown}…`
}
