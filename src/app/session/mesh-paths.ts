/** Where `startServer` answers, and so where a page looks unless it is told otherwise. */
export const meshPath = '/mesh'
export const sessionPath = '/mesh/session'
export const filesPath = '/mesh/files'
export const peerListPath = '/mesh/dynamesh.json'
export const healthPath = '/mesh/health'

/**
 * A page names the cluster and the authority that its data came from. A server that has lost its
 * folder has a new key, and so can tell that it would show this device empty lists.
 */
export const knownDataHeader = 'dynamesh-known-data'

/**
 * When the key of that authority was made. A browser that has met only the empty folder knows a
 * newer key than that of the volume, and is let in when the volume is back.
 */
export const knownSinceHeader = 'dynamesh-known-since'

export const knownData = (cluster: string, authority: string): string =>
  `${encodeURIComponent(cluster)} ${authority}`
