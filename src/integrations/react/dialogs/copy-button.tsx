/** A button that copies a link, and then says that it has. */
/** @jsxImportSource react */
import { useState, type ReactNode } from 'react'
import { ActionButton } from './controls.tsx'
import { useDialogs } from './provider.tsx'

interface CopyButtonProps {
  readonly link: string
  readonly className?: string
}

export function CopyButton({ link, ...style }: CopyButtonProps): ReactNode {
  const { words } = useDialogs()
  // The link that was copied. If the button gets another link, it says "Copy" again.
  const [copied, setCopied] = useState<string>()
  const copy = () => navigator.clipboard.writeText(link).then(() => setCopied(link))
  return (
    <ActionButton {...style} action={copy}>
      {copied === link ? words.copied : words.copy}
    </ActionButton>
  )
}
