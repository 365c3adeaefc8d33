/**
 * From left to right: the names that the cluster has, the items of the open list, and the values of
 * the open key.
 */
import { useEffect, useState } from 'preact/hooks'
import { ClusterViewProvider } from '../model/cluster-view.ts'
import type { KeyName } from '../model/key-name.ts'
import { visibleText } from '../model/plain-text.ts'
import type { Started } from '../model/start-peer.ts'
import { useDraft } from '../model/use-draft.ts'
import { useKey } from '../model/use-key.ts'
import { PeerViewProvider, usePeerSnapshot, usePeerView } from '../model/use-peer.ts'
import { useQuorum } from '../model/use-quorum.ts'
import { KeyForm } from '../view/key-form.tsx'
import { KeyPanel } from '../view/key-panel.tsx'
import { Mark } from '../view/mark.tsx'
import { MemberList } from '../view/member-list.tsx'
import { NetworkSwitch } from '../view/network-switch.tsx'
import { Notices } from '../view/notices.tsx'
import { ItemsPanel } from './items-panel.tsx'
import { NamesPanel } from './names-panel.tsx'
import { OutboxPanel } from './outbox-panel.tsx'

export function DataBrowser({ started: { peer, invitation } }: { readonly started: Started }) {
  const view = usePeerSnapshot(peer, invitation)
  const [list, setList] = useState<KeyName>()
  const [key, setKey] = useState<KeyName>()
  const [lookedAt, setLookedAt] = useState<string>()
  useEffect(() => void (document.title = `${visibleText(peer.cluster)} · dynamesh`), [peer])
  return (
    <PeerViewProvider value={view}>
      <ClusterViewProvider value={view}>
        <header class='top'>
          <h1 class='brand'>
            <Mark />
            dynamesh
          </h1>
          <p class='cluster'>
            cluster <strong>{visibleText(peer.cluster)}</strong>
          </p>
          <div class='top-actions'>
            <NetworkSwitch />
          </div>
        </header>
        <main class='bench'>
          <Notices />
          <div class='browse-columns'>
            <div>
              <NamesPanel kind='lists' open={list} onOpen={setList} />
              <NamesPanel kind='keys' open={key} onOpen={setKey} />
            </div>
            <div>
              {list === undefined ? (
                <p class='panel empty-panel'>Choose a list to see its items.</p>
              ) : (
                <ItemsPanel key={list.id} list={list} open={key} onOpen={setKey} />
              )}
              <OutboxPanel onOpen={setKey} />
              <MemberList lookedAt={lookedAt} onLook={setLookedAt} />
            </div>
            <div>
              {key === undefined ? (
                <section class='panel'>
                  <KeyForm onOpen={setKey} />
                </section>
              ) : (
                <OpenKey keyName={key} onOpen={setKey} />
              )}
            </div>
          </div>
        </main>
      </ClusterViewProvider>
    </PeerViewProvider>
  )
}

function OpenKey({
  keyName,
  onOpen
}: {
  readonly keyName: KeyName
  readonly onOpen: (key: KeyName) => void
}) {
  const { peer, status } = usePeerView()
  const [quorum, setQuorum] = useQuorum(status.networkCut)
  const open = useKey(peer, keyName, quorum, status.networkCut)
  const draft = useDraft(keyName.id, open.reading)
  return (
    <KeyPanel
      keyName={keyName}
      open={open}
      draft={draft}
      quorum={quorum}
      onQuorum={setQuorum}
      onOpen={onOpen}
    />
  )
}
