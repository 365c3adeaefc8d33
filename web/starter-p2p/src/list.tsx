/** One list: its name, its sync state, and its items. */
import type { Peer } from 'dynamesh'
import type { Group } from 'dynamesh/groups'
import {
  InviteDialog,
  LockoutBanners,
  MembersDialog,
  ShareDialog,
  SyncStatus
} from 'dynamesh/groups/dialogs'
import { useGroupPeer, useOwnName, usePeople, useSharedName } from 'dynamesh/groups/react'
import { useGroup, useStopped } from 'dynamesh/react'
import { useState } from 'react'
import { Conflicts } from './conflicts.tsx'
import { IconButton } from './controls.tsx'
import { canEdit, groups, nameOf, useOldRelayCheck } from './groups.ts'
import { ListHistory } from './history.tsx'
import { Icon } from './icon.tsx'
import { AddItem, Items } from './items.tsx'
import { settingsOf } from './model.ts'
import { homePath } from './route.ts'
import { SearchButton, SearchField } from './search.tsx'
import { Settings } from './settings.tsx'
import { showError } from './toast.tsx'
import { Unsent } from './unsent.tsx'

export function List({ group }: { group: Group }) {
  const peer = useGroupPeer(groups, group.id)
  const state = useGroup(peer)
  const stopped = useStopped(peer)
  const [dialog, setDialog] = useState<'invite' | 'share' | 'members' | 'recent' | 'settings'>()
  const [search, setSearch] = useState<string>()
  const close = () => setDialog(undefined)
  useSharedName(groups, group, { collection: peer && settingsOf(peer), onError: showError })
  useOldRelayCheck(peer, canEdit(group))
  // A peer also stops when its list is removed from this device, and this screen then changes anyway.
  if (stopped && stopped.code !== 'ERR_CLOSED') throw stopped
  return (
    <>
      <header>
        <a className='button icon back' href={homePath} aria-label='All lists'>
          <Icon name='back' />
        </a>
        <h2 tabIndex={-1}>{nameOf(group)}</h2>
        {group.isOwner && (
          <button className='invite' onClick={() => setDialog('invite')}>
            <Icon name='plus' /> Invite
          </button>
        )}
        <IconButton icon='share' label='Share' onClick={() => setDialog('share')} />
        <IconButton icon='people' label='Members' onClick={() => setDialog('members')} />
        <IconButton icon='clock' label='Recent changes' onClick={() => setDialog('recent')} />
        <IconButton icon='more' label='List settings' onClick={() => setDialog('settings')} />
        <p className='row'>
          <SyncStatus group={group} peer={peer} />
          {state.online.length > 0 && (
            <span className='badge'>{state.online.length + 1} online</span>
          )}
          {group.isReadOnly && <span className='badge'>View only</span>}
          <SearchButton text={search} onChange={setSearch} />
        </p>
      </header>
      <SearchField text={search} onChange={setSearch} />
      <Banner group={group} peer={peer} onName={() => setDialog('members')} />
      {peer && <Unsent group={group} peer={peer} />}
      <LockoutBanners group={group} peer={peer} />
      {peer && <Conflicts group={group} peer={peer} />}
      {peer && <Items peer={peer} group={group} search={search} />}
      {peer && canEdit(group) && (
        <AddItem peer={peer} group={group} isHidden={search !== undefined} />
      )}
      {dialog === 'invite' && <InviteDialog group={group} onClose={close} />}
      {dialog === 'share' && <ShareDialog group={group} peer={peer} onClose={close} />}
      {dialog === 'members' && <MembersDialog group={group} peer={peer} onClose={close} />}
      {dialog === 'recent' && peer && <ListHistory group={group} peer={peer} onClose={close} />}
      {dialog === 'settings' && <Settings group={group} peer={peer} onClose={close} />}
    </>
  )
}

function Banner({
  group,
  peer,
  onName
}: {
  group: Group
  peer: Peer | undefined
  onName: () => void
}) {
  const { mailbox } = useGroup(peer)
  const hasCompany = (usePeople(groups, peer)?.members.length ?? 0) > 1
  const needsName = useOwnName(groups) === '' && hasCompany && !group.isReadOnly
  if (group.isRemoved)
    return (
      <p className='banner'>
        This list is no longer shared with you, and you keep your copy. To join again, ask an owner
        to invite you, or open your link from “Link a device” if this device is new.
      </p>
    )
  if (mailbox === 'erased')
    return (
      <p className='banner'>
        Somebody has replaced the link to this list. Ask for the new one.
        {!group.isReadOnly && ' Your edits will move along.'}
      </p>
    )
  if (mailbox === 'full' && canEdit(group))
    return (
      <p className='banner'>
        The relay has no room for more edits. Delete items, and then empty the bin in “Recent
        changes”.
      </p>
    )
  return (
    needsName && (
      <button className='hint' onClick={onName}>
        <Icon name='person' /> Tell the others who you are
      </button>
    )
  )
}
