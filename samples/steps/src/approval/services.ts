// Stand-ins for a mail service and a bank.

import { note } from '../journal.js';

export interface Expense {
  employee: string;
  manager: string;
  cents: number;
}

export async function notify(person: string, text: string): Promise<void> {
  note(`to ${person}: ${text}`);
}

export async function payOut({ employee, cents }: Expense): Promise<void> {
  note(`paid ${cents} cents to ${employee}`);
}
