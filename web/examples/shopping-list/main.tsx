/**
 * Shared shopping lists that work offline. Open it with `?name=Ada&join=` and an address that
 * `dynamesh start --cluster family` prints.
 *
 * @jsxImportSource react
 */
import {
  counter,
  flag,
  record,
  text,
  type Collection,
  type Entry,
  type Peer,
  type ValueOf
} from 'dynamesh'
import { useEntries, useEntry, usePeer, usePresence, useSyncState } from 'dynamesh/react'
import { StrictMode, Suspense, useState } from 'react'
import { createRoot } from 'react-dom/client'

const list = record({ name: text() })
const item = record({ title: text(), done: flag(), amount: counter() })
type Item = ValueOf<typeof item>
type Save = (write: Promise<unknown>) => void

const query = new URLSearchParams(location.search)
/** Ids sort by time, so entries stay in the order in which they were added. */
const newId = () => `${new Date().toISOString()} ${crypto.randomUUID()}`

function App() {
  const peer = usePeer({
    cluster: 'family',
    storage: 'lists',
    settleMs: 0,
    join: query.getAll('join')
  })
  return peer ? <Lists peer={peer} /> : <p>Starting…</p>
}

function Lists({ peer }: { peer: Peer }) {
  const lists = peer.collection('lists', { of: list })
  const { entries } = useEntries(lists)
  const [open = entries[0]?.id, setOpen] = useState<string>()
  const [problem, setProblem] = useState('')
  const visitors = usePresence(peer, 'family', { name: query.get('name') ?? 'Guest' })
  const save: Save = write => void write.then(() => '', String).then(setProblem)
  return (
    <>
      <h1>Shopping lists</h1>
      <p>Here: {visitors.map(({ name }) => name).join(', ')}</p>
      <output>{useSyncState(peer)}</output>
      <p role='alert'>{problem}</p>
      <nav>
        {entries.map(({ id, value }) => (
          <button key={id} aria-pressed={id === open} onClick={() => setOpen(id)}>
            {value.name}
          </button>
        ))}
      </nav>
      <Ask label='New list' onAnswer={name => save(lists.put(newId(), { name }))} />
      {open && <List peer={peer} id={open} save={save} />}
    </>
  )
}

function List({ peer, id, save }: { peer: Peer; id: string; save: Save }) {
  const { value } = useEntry(peer.collection('lists', { of: list }), id)
  const items = peer.collection('items', { of: item }).in(id)
  return (
    <section>
      <h2>{value?.name}</h2>
      <Ask
        label='New item'
        onAnswer={title => save(items.put(newId(), { title, done: false, amount: 1 }))}
      />
      <Suspense fallback={<p>Loading…</p>}>
        <Items items={items} save={save} />
      </Suspense>
    </section>
  )
}

function Items({ items, save }: { items: Collection<Item>; save: Save }) {
  const { entries } = useEntries(items, { suspend: true })
  if (entries.length === 0) return <p>Nothing to buy.</p>
  return (
    <ul>
      {entries.map(entry => (
        <Row key={entry.id} {...entry} items={items} save={save} />
      ))}
    </ul>
  )
}

function Row({ id, value, items, save }: Entry<Item> & { items: Collection<Item>; save: Save }) {
  const [isRenaming, setRenaming] = useState(false)
  const edit = (change: (old: Item) => Partial<Item>) =>
    save(items.update(id, old => old && { ...old, ...change(old) }))
  const rename = (title: string) => {
    edit(() => ({ title }))
    setRenaming(false)
  }
  return (
    <li>
      <label>
        <input
          type='checkbox'
          checked={value.done}
          onChange={() => edit(() => ({ done: !value.done }))}
        />
        {value.amount} {value.title}
      </label>
      <button onClick={() => edit(({ amount }) => ({ amount: amount + 1 }))}>More</button>
      <button onClick={() => setRenaming(!isRenaming)}>Rename</button>
      <button onClick={() => save(items.delete(id))}>Remove</button>
      {isRenaming && <Ask label='New title' onAnswer={rename} />}
    </li>
  )
}

function Ask({ label, onAnswer }: { label: string; onAnswer: (answer: string) => void }) {
  return (
    <form action={form => onAnswer(form.get('answer') as string)}>
      <input name='answer' aria-label={label} placeholder={label} required />
      <button>Save</button>
    </form>
  )
}

createRoot(document.querySelector('main') as HTMLElement).render(
  <StrictMode>
    <App />
  </StrictMode>
)
