/**
 * Conditions that a person should know of, in plain words, above everything else. Red is for what
 * is wrong now.
 */
import type { ComponentChildren } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import { isFullyReplicated } from '../model/cluster-view.ts'
import { forgetInvite } from '../model/invitation.ts'
import { byteCount, visibleText } from '../model/plain-text.ts'
import { useLive } from '../model/use-live.ts'
import { usePeerView } from '../model/use-peer.ts'
import { useTroubles } from '../model/use-troubles.ts'

export function Notices() {
  const { peer, status, ring } = usePeerView()
  const { storageFull, earlier, dismissEarlier } = useTroubles(peer)
  const [dismissedReplica, setDismissedReplica] = useState<string>()
  return (
    <div class='notices'>
      {status.networkCut && (
        <Notice tone='alone'>
          <strong>This tab is on its own.</strong> It can still read what it stores and write with
          W=1; what it writes waits here{!isFullyReplicated(ring) && ' as hints'}. R and W are set
          to 1 until the network is back.
        </Notice>
      )}
      {!status.networkCut && status.state === 'isolated' && (
        <Notice tone='alone'>
          <strong>No other peer can be reached.</strong> The tab keeps trying. Is{' '}
          <code>npm start</code> (or the server) still running?{' '}
          {[...new Set(status.joinFailures.map(({ message }) => message))].join(' ')}
        </Notice>
      )}
      <RelayNotice />
      {status.mailboxes !== undefined && !status.networkCut && <MailboxNotice />}
      {status.startedEmpty === 'emptied' && status.replicaId !== dismissedReplica && (
        <Notice tone='plain' onClose={() => setDismissedReplica(status.replicaId)}>
          <strong>This browser’s data was cleared.</strong>{' '}
          {status.state === 'up' && status.members > 1
            ? 'The other peers have refilled it.'
            : 'The other peers refill it once they are reached.'}{' '}
          Writes that had not left this browser are lost.
        </Notice>
      )}
      {typeof RTCPeerConnection === 'undefined' && (
        <Notice tone='plain'>
          <strong>This browser has no WebRTC,</strong> or it is blocked: other tabs are reached
          through a server (relayed).
        </Notice>
      )}
      {ring.warnings.map(warning => (
        <Notice key={warning} tone='plain'>
          {visibleText(warning)}
        </Notice>
      ))}
      {status.refusal !== undefined && (
        <Notice tone='trouble'>
          {visibleText(`${status.refusal.message} (${status.refusal.code})`)}
        </Notice>
      )}
      {storageFull !== undefined && <Notice tone='trouble'>{storageFull}</Notice>}
      {earlier !== undefined && (
        <Notice tone='plain' onClose={dismissEarlier}>
          {visibleText(earlier)}
        </Notice>
      )}
    </div>
  )
}

/** In a cluster with servers, the notice that no peer can be reached says enough. */
function RelayNotice() {
  const { status, ring } = usePeerView()
  const { relays = [], networkCut } = status
  const isLost = relays.length > 0 && relays.every(({ obstacle }) => obstacle !== undefined)
  if (!isLost || networkCut || !isFullyReplicated(ring)) return null
  const refusal = relays.find(({ obstacle }) => obstacle?.reason === 'refused')?.obstacle?.message
  const startOver = (): void => {
    forgetInvite()
    location.reload()
  }
  return (
    <Notice tone='alone'>
      <strong>The relay cannot be reached,</strong> so no other browser can find this one. The tab
      keeps trying <code>{visibleText(relays.map(({ url }) => url).join(', '))}</code>.{' '}
      {visibleText(refusal ?? '')}{' '}
      {status.members === 1 && (
        <button type='button' class='link-button' onClick={startOver}>
          Give up this group, and start over
        </button>
      )}
    </Notice>
  )
}

/** It stays while an edit is on its way, so that the page below it does not jump. */
function MailboxNotice() {
  const { peer } = usePeerView()
  const { online } = useLive(useMemo(() => peer.group(), [peer]))
  const [mailbox] = peer.status().mailboxes ?? []
  if (mailbox?.problem !== undefined)
    return (
      <Notice tone='alone'>
        <strong>The mailbox is {mailbox.state}.</strong> {visibleText(mailbox.problem)}
      </Notice>
    )
  if (mailbox === undefined || mailbox.state === 'erased' || online.length > 0) return null
  return (
    <Notice tone='plain'>
      <strong>Nobody else is online, so edits wait at the relay.</strong> It holds{' '}
      {byteCount(mailbox.bytes)}, encrypted. Make an edit, close this tab, and open the page in
      another browser.
    </Notice>
  )
}

function Notice({
  tone,
  onClose,
  children
}: {
  readonly tone: 'alone' | 'plain' | 'trouble'
  readonly onClose?: () => void
  readonly children: ComponentChildren
}) {
  return (
    <div class={`notice notice-${tone}`} role={tone === 'trouble' ? 'alert' : 'status'}>
      <p class='notice-text'>{children}</p>
      {onClose !== undefined && (
        <button type='button' class='link-button' onClick={onClose}>
          Dismiss
        </button>
      )}
    </div>
  )
}
