/**
 * The URL paths at which the app's server (`startServer`) answers. A page uses them unless its
 * options name others. The two headers below let a server notice that it has lost its data.
 */
export const meshPath = '/mesh'
export const sessionPath = '/mesh/session'
export const filesPath = '/mesh/files'
export const peerListPath = '/mesh/dynamesh.json'
export const healthPath = '/mesh/health'

/**
 * In this header a page names the cluster and the *authority* (the public half of the server's key)
 * that its data came from. A server that has lost its folder has a new key, and so can tell that it
 * would show this device empty lists.
 */
export const knownDataHeader = 'dynamesh-known-data'

/**
 * In this header a page says when the key of that authority was made. Say that the server runs for
 * an hour without its volume, and makes a new key in the empty folder. A browser whose first visit
 * is in that hour knows a newer key than the volume's. When the volume is back, that browser's key
 * is unknown to the server, which would take that for a loss of its data, and refuse the browser.
 * This header shows that the browser's key is the newer one, so it is let in.
 */
export const knownSinceHeader = 'dynamesh-known-since'

export const knownData = (cluster: string, authority: string): string =>
  `${encodeURIComponent(cluster)} ${authority}`
