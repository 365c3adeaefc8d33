/**
 * Shows a link as a QR code and as text, with buttons that copy it or pass it to the phone's share
 * sheet. The dialogs for sharing, inviting and linking a device all use it.
 */
/** @jsxImportSource react */
import type { ReactNode } from 'react'
import { renderSVG } from 'uqr'
import { CopyButton } from './copy-button.tsx'
import { useDialogs } from './provider.tsx'

export function Link({ link }: { readonly link: string }): ReactNode {
  const { words } = useDialogs()
  const code = `data:image/svg+xml,${encodeURIComponent(renderSVG(link, { border: 4 }))}`
  // `share` rejects when the user just closes the share sheet, which is no error.
  const send = () => void navigator.share({ url: link }).catch(() => {})
  return (
    <>
      <img className='qr' src={code} alt={words.qrCode} />
      <div className='row'>
        <input
          className='grow'
          aria-label={words.link}
          value={link}
          readOnly
          onFocus={event => event.target.select()}
        />
        {'share' in navigator && <button onClick={send}>{words.send}</button>}
        <CopyButton className='primary' link={link} />
      </div>
    </>
  )
}
