/** Whether the browser can be asked, from here, to keep the data of a site. */

/** False in a worker, which can only find out what the browser has decided. */
export function canAskToPersist(): boolean {
  return typeof globalThis.navigator?.storage?.persist === 'function'
}
