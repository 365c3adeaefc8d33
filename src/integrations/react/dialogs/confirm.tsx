/**
 * The dialog that asks before a call that cannot be undone, such as removing a member.
 *
 * It may ask twice. Ada confirms the removal, but the call refuses, because it could lose edits.
 * The dialog stays open, shows that `risk`, and its button now says "anyway". Her second click
 * forces the call (`../use-group-changes.ts`).
 */
/** @jsxImportSource react */
import type { ReactNode } from 'react'
import { useRosterChange, type ForcibleCall } from '../use-group-changes.ts'
import { ActionButton, Dialog } from './controls.tsx'
import { useDialogs, type Closable } from './provider.tsx'
import type { DialogWords, Question } from './words.ts'

interface ConfirmProps extends Closable {
  readonly question: Question
  /**
   * The code of a request to lock a lost phone out (`lockout.tsx`). Ben reads his code to the owner
   * Ada, who compares it with this one. So she knows that the request is his, and not that of
   * whoever has found his phone.
   */
  readonly code?: string
  /** Is called when the call has succeeded. By default that is `onClose`. */
  readonly onDone?: () => void
}

export function Confirm(props: ConfirmProps & ForcibleCall<keyof DialogWords['risks']>): ReactNode {
  const { question, code, risk, run, onClose, onDone = onClose } = props
  const { words } = useDialogs()
  const confirm = async () => {
    if (await run()) onDone()
  }
  return (
    <Dialog title={question.title} onClose={onClose}>
      <p>
        {question.text} {code && <code>{code}</code>}
      </p>
      {risk && (
        <p className='banner' role='alert'>
          {words.risks[risk]}
        </p>
      )}
      <ActionButton className='primary danger' action={confirm}>
        {risk ? words.anyway(question.action) : question.action}
      </ActionButton>
    </Dialog>
  )
}

/** A call of `groups.people` that takes the option `force`. */
export type Change = Parameters<typeof useRosterChange>[0]

/** For a call that changes who is in a group. */
export function ConfirmChange({
  change,
  ...props
}: ConfirmProps & { readonly change: Change }): ReactNode {
  return <Confirm {...props} {...useRosterChange(change)} />
}
