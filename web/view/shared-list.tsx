/**
 * A list that all tabs share, and who is here. Unlike the open key, its items merge by themselves.
 */
import {
  counter,
  flag,
  record,
  text,
  type GroupState,
  type SyncState,
  type ValueOf
} from 'dynamesh'
import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { isFullyReplicated } from '../model/cluster-view.ts'
import { errorWords, type ErrorWords } from '../model/error-words.ts'
import { lookOf } from '../model/member-looks.ts'
import { useLive } from '../model/use-live.ts'
import { usePeerView } from '../model/use-peer.ts'
import { MemberName } from './member-badge.tsx'
import { PlainText } from './plain-text.tsx'

const itemType = record({ title: text(), done: flag(), amount: counter() })
type Item = ValueOf<typeof itemType>

const itemsShownMax = 100
const titleLengthMax = 80
const tones: Readonly<Record<SyncState, string>> = {
  saving: 'busy',
  'saved here': 'busy',
  'waiting for the network': 'suspect',
  'on the server': 'good',
  refused: 'suspect'
}

export function SharedList() {
  const { peer } = usePeerView()
  const items = useMemo(() => peer.collection('list', { of: itemType }), [peer])
  const { entries, isKnown, next, unreadable, error } = useLive(
    useMemo(() => items.live({ reverse: true, limit: itemsShownMax }), [items])
  )
  const sync = useLive(useMemo(() => items.sync(), [items]))
  const [draft, setDraft] = useState('')
  const [problem, setProblem] = useState<ErrorWords>()
  const heading = useRef<HTMLHeadingElement>(null)
  const save = (write: Promise<unknown>): void => {
    setProblem(undefined)
    write.catch((failure: unknown) => setProblem(errorWords(failure, true)))
  }
  const add = (event: Event): void => {
    event.preventDefault()
    if (draft.trim() === '') return
    // Ids sort by time, so the newest item is first.
    const written = items.put(`${Date.now().toString(36)}-${crypto.randomUUID().slice(0, 8)}`, {
      title: draft.trim(),
      done: false,
      amount: 1
    })
    setDraft('')
    save(written)
    written.catch(() => setDraft(typed => (typed === '' ? draft : typed)))
  }
  const remove = (id: string): void => {
    save(items.delete(id))
    // The focused button is about to disappear.
    heading.current?.focus({ preventScroll: true })
  }
  return (
    <section class='panel shared-list' aria-labelledby='list-heading'>
      <div class='panel-head'>
        <h2 id='list-heading' ref={heading} tabIndex={-1}>
          Shared list
        </h2>
        <SyncSign sync={sync} />
      </div>
      <Visitors isTyping={draft !== ''} />
      <form class='key-form' onSubmit={add}>
        <input
          class='input'
          aria-label='New item'
          placeholder='New item'
          maxLength={titleLengthMax}
          value={draft}
          onInput={event => setDraft(event.currentTarget.value)}
        />
        <button class='button'>Add</button>
      </form>
      {problem !== undefined && (
        <p class='field-error' role='alert'>
          {problem.message} {problem.outcome}
        </p>
      )}
      {entries.length === 0 ? (
        <p class='empty'>
          {isKnown
            ? 'Every tab sees this list. Edits merge by themselves, also those made offline.'
            : (error?.message ?? 'Reading…')}
        </p>
      ) : (
        <ul class='items'>
          {entries.map(({ id, value }) => (
            <Row
              key={id}
              item={value}
              onEdit={change => save(items.update(id, old => old && { ...old, ...change(old) }))}
              onRemove={() => remove(id)}
            />
          ))}
        </ul>
      )}
      {next !== undefined && <p class='fine'>Only the newest {itemsShownMax} items are shown.</p>}
      {unreadable.length > 0 && <p class='fine'>Items that cannot be read: {unreadable.length}</p>}
    </section>
  )
}

/** Without a server, `sync` stays at 'saved here'. What counts then is a copy elsewhere. */
function SyncSign({ sync }: { readonly sync: SyncState }) {
  const { peer, ring } = usePeerView()
  const group = useLive(useMemo(() => peer.group(), [peer]))
  const isInGroup = isFullyReplicated(ring) && sync !== 'saving' && sync !== 'refused'
  const [tone, words] = isInGroup ? groupSign(group) : [tones[sync], sync]
  return (
    <p class={`fine tone tone-${tone}`} role='status'>
      <span class='tone-sign' aria-hidden='true' />
      {words}
    </p>
  )
}

function groupSign({ isShared, isInMailbox }: GroupState): readonly [tone: string, words: string] {
  if (isInMailbox === true) return ['good', 'at the relay, encrypted']
  return isShared ? ['good', 'no unshared edits'] : ['busy', 'only in this tab']
}

interface RowProps {
  readonly item: Item
  readonly onEdit: (change: (old: Item) => Partial<Item>) => void
  readonly onRemove: () => void
}

function Row({ item: { title, done, amount }, onEdit, onRemove }: RowProps) {
  const name = title.slice(0, titleLengthMax)
  return (
    <li class='item'>
      <label class='check'>
        <input type='checkbox' checked={done} onChange={() => onEdit(() => ({ done: !done }))} />
        <span>
          {amount !== 1 && `${amount} × `}
          <PlainText text={title} lengthMax={titleLengthMax} />
        </span>
      </label>
      <button
        type='button'
        class='button button-small'
        aria-label={`More ${name}`}
        onClick={() => onEdit(old => ({ amount: old.amount + 1 }))}
      >
        +
      </button>
      <button
        type='button'
        class='button button-small'
        aria-label={`Remove ${name}`}
        onClick={onRemove}
      >
        ×
      </button>
    </li>
  )
}

function Visitors({ isTyping }: { readonly isTyping: boolean }) {
  const { peer, looks } = usePeerView()
  const room = useMemo(() => peer.presence<'typing' | 'idle'>('page'), [peer])
  const { name } = lookOf(looks, peer.peerId)
  useEffect(() => room.set({ name, state: isTyping ? 'typing' : 'idle' }), [room, name, isTyping])
  // After a reload a tab is in the room twice for a few seconds.
  const visitors = new Map(useLive(room).map(({ peerId, state }) => [peerId, state]))
  return (
    <p class='owners visitors'>
      <span class='owners-word'>Here</span>
      {[...visitors].map(([peerId, state]) => (
        <span key={peerId}>
          <MemberName peerId={peerId} />
          {state === 'typing' && peerId !== peer.peerId && <span class='fine'> is typing</span>}
        </span>
      ))}
    </p>
  )
}
