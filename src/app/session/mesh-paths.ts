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
 * that its data came from. A server keeps its key in its data folder, so one that has lost the
 * folder has a new key. If a page names another key, the server concludes that it has lost that
 * page's data. It then refuses the page, which would otherwise be shown empty lists.
 */
export const knownDataHeader = 'dynamesh-known-data'

/**
 * In this header a page says when the key of that authority was made. A server does not refuse a
 * page whose key is newer than its own.
 *
 * Say that a server with the key A starts by mistake without its data folder, and makes the key B.
 * Ada visits for the first time, and learns B. An hour later the folder is back, and with it A. Ada
 * names a key that the server does not have, although the server has its real data. B is newer than
 * A, so she is let in.
 */
export const knownSinceHeader = 'dynamesh-known-since'

export const knownData = (cluster: string, authority: string): string =>
  `${encodeURIComponent(cluster)} ${authority}`
