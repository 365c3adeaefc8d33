/**
 * The writes of this tab that no server has yet. An outbox is on its device alone, so no page can
 * show that of another.
 */
import type { Peer, UnsentWrite } from 'dynamesh'
import { useEffect, useMemo, useState } from 'preact/hooks'
import { keyOfBytes, type KeyName } from '../model/key-name.ts'
import { valuesLine } from '../model/readable.ts'
import { useLive } from '../model/use-live.ts'
import { usePeerView } from '../model/use-peer.ts'
import { useWarningAtClose } from '../model/use-warning-at-close.ts'
import { NameRow } from './name-row.tsx'

const writesShownMax = 50

export function OutboxPanel({ onOpen }: { readonly onOpen: (key: KeyName) => void }) {
  const { peer, status } = usePeerView()
  const sync = useLive(useMemo(() => peer.sync(), [peer]))
  const refused = useLive(peer.refused())
  const writes = useOutbox(peer, [sync, refused, status])
  useWarningAtClose(writes.length > 0)
  return (
    <section class='panel' aria-label='Outbox'>
      <div class='panel-head'>
        <h2>This tab’s outbox</h2>
        <output class='fine'>{sync}</output>
      </div>
      {writes.length === 0 && (
        <p class='empty'>Empty. Cut the network and put a value, and it waits here.</p>
      )}
      <ul class='keys'>
        {writes
          .slice(0, writesShownMax)
          .map(({ id, keys: [key = new Uint8Array()], values: [value] }) => (
            <NameRow
              key={id}
              name={keyOfBytes(key).text}
              line={value === undefined ? 'a delete' : valuesLine([value])}
              onOpen={() => onOpen(keyOfBytes(key))}
            >
              {refused.find(write => write.id === id)?.error.code ?? 'waiting'}
            </NameRow>
          ))}
      </ul>
      {writes.length > 0 && (
        <p class='fine'>This tab keeps nothing on the disk, so closing it gives these writes up.</p>
      )}
    </section>
  )
}

/** The outbox, which is read again whenever one of `signs` changes. */
function useOutbox(peer: Peer, signs: readonly unknown[]): readonly UnsentWrite[] {
  const [writes, setWrites] = useState<readonly UnsentWrite[]>([])
  // The read fails only when the peer has stopped, which ends the page.
  useEffect(() => void peer.outbox().then(setWrites, () => undefined), [peer, ...signs])
  return writes
}
