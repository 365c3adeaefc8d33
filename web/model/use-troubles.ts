/**
 * What the peer's events say has gone wrong. An event tells of a moment, and may be over at once:
 * on a busy machine a handshake times out, and the next one succeeds. So only a full storage counts
 * as lasting. The activity list has all of these events, also the refused handshakes.
 */
import type { Peer } from 'dynamesh'
import { useEffect, useState } from 'preact/hooks'

export interface Troubles {
  /** Set until the peer has stored something again. */
  readonly storageFull: string | undefined
  /** The latest failure that no call was waiting for, with its time. */
  readonly earlier: string | undefined
  readonly dismissEarlier: () => void
}

export function useTroubles(peer: Peer): Troubles {
  const [storageFull, setStorageFull] = useState<string>()
  const [earlier, setEarlier] = useState<string>()
  useEffect(() => {
    const ended = new AbortController()
    const { signal } = ended
    const note = (words: string): void =>
      setEarlier(`At ${new Date().toLocaleTimeString('en-GB')}: ${words}`)
    peer.addEventListener('error', ({ detail }) => note(`${detail.message} (${detail.code})`), {
      signal
    })
    peer.addEventListener('storage:corrupt', ({ detail }) => note(detail.message), { signal })
    peer.addEventListener('storage:full', ({ detail }) => setStorageFull(detail.message), {
      signal
    })
    peer.addEventListener('key:changed', () => setStorageFull(undefined), { signal })
    return () => ended.abort()
  }, [peer])
  return { storageFull, earlier, dismissEarlier: () => setEarlier(undefined) }
}
