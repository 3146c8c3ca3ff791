import { writeFileSync } from 'node:fs';
import { freePort } from '../../shared/node/index.js';
import { example } from './manual.js';
import { startService, temporaryFolder } from './service.js';

/// nginx with the manual's `location`, in front of `uiPort`. It answers other requests with 410.
export async function startNginx() {
  const [folder, port, uiPort] = [temporaryFolder(), await freePort(), await freePort()];
  const buffers = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${name};`);
  writeFileSync(`${folder}/nginx.conf`, `
    daemon off;
    master_process off;
    pid nginx.pid;
    error_log stderr;
    events {}
    http {
      access_log off;
      ${buffers.join('\n')}
      server {
        listen 127.0.0.1:${port};
        location / { return 410; }
        location = /ready { return 204; }
        ${example('reverse-proxy.md', 'proxy_pass', { '127.0.0.1:8233': `127.0.0.1:${uiPort}` })}
      }
    }`);
  const origin = `http://127.0.0.1:${port}`;
  // On Debian, only root has this folder in its path.
  const env = { PATH: `${process.env.PATH}:/usr/sbin` };
  const stop = await startService('nginx', ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'], env, `${origin}/ready`);
  return { origin, uiPort, stop };
}
