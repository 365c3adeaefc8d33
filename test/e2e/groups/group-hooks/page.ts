/** A page that gives a test the hooks of `dynamesh/groups/react`, and renders them. */
import { createElement } from 'react'
import { flushSync } from 'react-dom'
import { createRoot } from 'react-dom/client'
import {
  createInvite,
  inviteLink,
  StoreError,
  text,
  type Peer
} from '../../../../src/entry/browser-split.ts'
import { people } from '../../../../src/entry/groups-people.ts'
import * as hooks from '../../../../src/entry/groups-react.ts'
import { openGroups, type Group } from '../../../../src/entry/groups.ts'

const groups = openGroups({ people })

/** `current` is what the hook has returned in the latest render. */
function render<Value>(useHook: () => Value): { current: Value } {
  const result = {} as { current: Value }
  function Probe(): null {
    result.current = useHook()
    return null
  }
  flushSync(() => createRoot(document.createElement('div')).render(createElement(Probe)))
  return result
}

/** Renders a hook with the device's only group and its peer, as an app's screen does. */
async function renderInGroup<Value>(useHook: (group: Group, peer: Peer) => Value) {
  const [first] = (await groups.list()) as [Group]
  const peer = await groups.open(first.id)
  return render(() => useHook(hooks.useGroups(groups)?.[0] ?? first, peer))
}

/** Keeps a transaction open in each database, so that no write ends. Returns a function that ends them. */
async function stallDisk(): Promise<() => void> {
  let isStalled = true
  for (const { name = '' } of await indexedDB.databases()) {
    const opening = indexedDB.open(name)
    await new Promise(resolve => opening.addEventListener('success', resolve))
    const names = [...opening.result.objectStoreNames]
    const store = opening.result.transaction(names, 'readwrite').objectStore(names[0] ?? '')
    const spin = (): void => void (isStalled && store.get(0).addEventListener('success', spin))
    spin()
  }
  return () => void (isStalled = false)
}

const tab = {
  ...hooks,
  groups,
  createInvite,
  inviteLink,
  StoreError,
  render,
  renderInGroup,
  stallDisk,
  notesOf: (peer: Peer) => peer.collection('notes', { of: text() })
}

declare global {
  const hooksTab: typeof tab
}

Object.assign(globalThis, { hooksTab: tab })
