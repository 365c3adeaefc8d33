/** A page of the open list, which follows every change. */
import type { Peer, RangeChange } from 'dynamesh'
import { useEffect, useState } from 'preact/hooks'
import { errorWords } from '../model/error-words.ts'
import { keyOfBytes, type KeyName } from '../model/key-name.ts'
import { conflictsIn, valuesLine } from '../model/readable.ts'
import { usePeerView } from '../model/use-peer.ts'
import { PlainText } from '../view/plain-text.tsx'
import { NameRow } from './name-row.tsx'
import { PageButtons, usePaging } from '../view/pages.tsx'

const itemsShownMax = 50

interface ItemsPanelProps {
  readonly list: KeyName
  readonly open: KeyName | undefined
  readonly onOpen: (key: KeyName) => void
}

interface Items {
  readonly range?: RangeChange
  /** The values of each item in one line. */
  readonly lines?: readonly string[]
  readonly hasConflicts?: readonly boolean[]
  readonly problem?: string
}

export function ItemsPanel({ list, open, onOpen }: ItemsPanelProps) {
  const { peer } = usePeerView()
  const paging = usePaging<Uint8Array>()
  const { range, lines, hasConflicts, problem } = useItems(peer, list, paging.cursor)
  return (
    <section class='panel items-panel' aria-label='Items'>
      <div class='panel-head'>
        <h2>
          <PlainText text={list.text} />
        </h2>
        {range !== undefined && (
          <p class='fine'>{range.from === 'owners' ? 'live' : 'this tab’s copy'}</p>
        )}
      </div>
      {range === undefined && <p class='empty'>{problem ?? 'Reading…'}</p>}
      {range?.entries.length === 0 && <p class='empty'>No items.</p>}
      <ul class='keys'>
        {range?.entries.map(({ key, item, siblings }, index) => {
          const name = keyOfBytes(key)
          return (
            <NameRow
              key={name.id}
              name={keyOfBytes(item).text}
              line={lines?.[index] ?? ''}
              isOpen={name.id === open?.id}
              onOpen={() => onOpen(name)}
            >
              {siblings.length > 1 && <span class='mark-siblings'>{siblings.length} siblings</span>}
              {hasConflicts?.[index] === true && <span class='mark-siblings'>conflict</span>}
            </NameRow>
          )
        })}
      </ul>
      <PageButtons paging={paging} next={range?.next} />
    </section>
  )
}

function useItems(peer: Peer, list: KeyName, from: Uint8Array | undefined): Items {
  const [items, setItems] = useState<Items>({})
  useEffect(() => {
    const ended = new AbortController()
    const { signal } = ended
    const follow = async (): Promise<void> => {
      for await (const range of peer.watchRange(list.input, { from, limit: itemsShownMax, signal }))
        if (!signal.aborted)
          setItems({
            range,
            lines: range.entries.map(({ values }) => valuesLine(values)),
            hasConflicts: range.entries.map(({ siblings }) => conflictsIn(siblings).length > 0)
          })
    }
    setItems({})
    follow().catch(
      (error: unknown) => signal.aborted || setItems({ problem: errorWords(error, false).message })
    )
    return () => ended.abort()
  }, [peer, list.id, from])
  return items
}
