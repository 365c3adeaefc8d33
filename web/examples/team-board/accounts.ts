/** The sample accounts. They have no passwords: a real app has its own users, and its own login. */
export interface Account {
  readonly id: string
  readonly name: string
  readonly color: string
}

export const accounts: readonly Account[] = [
  { id: 'ada', name: 'Ada Sample', color: '#6d4fd8' },
  { id: 'ben', name: 'Ben Sample', color: '#0b7f6a' },
  { id: 'cyd', name: 'Cyd Sample', color: '#c2410c' }
]

export function accountOf(id: unknown): Account | undefined {
  return accounts.find(account => account.id === id)
}
