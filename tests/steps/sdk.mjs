// The build of the small SDK that this process uses. Its folder is the program's argument.

import { pathToFileURL } from 'node:url';

export const load = (entry) => import(pathToFileURL(`${process.argv[2]}/dist/${entry}.js`));
export const sdk = await load('index');
