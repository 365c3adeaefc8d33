/**
 * A user as a coloured initial.
 *
 * @jsxImportSource react
 */
import { accountOf } from '../../accounts.ts'

export function Avatar({ user }: { user: string }) {
  const account = accountOf(user)
  if (account === undefined) return null
  return (
    <span
      className='avatar'
      role='img'
      aria-label={account.name}
      title={account.name}
      style={{ background: account.color }}
    >
      {account.name[0]}
    </span>
  )
}
