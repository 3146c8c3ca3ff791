-- The transactional outbox of Steadfast. Apply this to your application's database. It can be applied again.
--
-- The functions only insert a row, so their work takes effect if your transaction commits. A server with --outbox drains the table.

CREATE SCHEMA IF NOT EXISTS @schema@;

-- CREATE INDEX IF NOT EXISTS would wait for open transactions, and block new ones meanwhile.
DO $$
BEGIN
    IF to_regclass('@schema@.outbox') IS NOT NULL THEN
        RETURN;
    END IF;

    CREATE TABLE @schema@.outbox (
        id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
        created_at timestamptz NOT NULL DEFAULT clock_timestamp() CHECK (isfinite(created_at)),
        request jsonb NOT NULL,
        data jsonb NOT NULL,
        size integer GENERATED ALWAYS AS (octet_length(request::text) + octet_length(data::text)) STORED
            CONSTRAINT outbox_row_has_at_most_8_mib CHECK (size <= 8388608),
        -- Jobs, events and workflows do not wait for each other.
        lane integer GENERATED ALWAYS AS (
            CASE request ->> 'kind' WHEN 'send_event' THEN 1 WHEN 'start_workflow' THEN 2 WHEN 'signal' THEN 2 ELSE 0 END
        ) STORED,
        -- The server sets it while it delivers the row. Never change it.
        number bigint CHECK (number > 0),
        -- Why the server has refused the row. Set it to NULL to try again.
        error text CHECK (error <> ''),
        CHECK (number IS NULL OR error IS NULL)
    ) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000, vacuum_truncate = false);

    CREATE INDEX outbox_waiting ON @schema@.outbox (lane, id) WHERE error IS NULL;
    CREATE INDEX outbox_refused ON @schema@.outbox (id) WHERE error IS NOT NULL;
    CREATE UNIQUE INDEX outbox_claimed ON @schema@.outbox (number) WHERE number IS NOT NULL;

    -- One row: which node drains the outbox.
    CREATE TABLE @schema@.outbox_lease (
        is_only boolean PRIMARY KEY DEFAULT true CHECK (is_only),
        id uuid NOT NULL DEFAULT gen_random_uuid(),
        holder uuid,
        namespace_id uuid,
        namespace text,
        ends_at timestamptz NOT NULL DEFAULT '-infinity',
        contested_at timestamptz NOT NULL DEFAULT '-infinity',
        last_number bigint NOT NULL DEFAULT 0
    );
    INSERT INTO @schema@.outbox_lease DEFAULT VALUES;
END $$;

CREATE OR REPLACE FUNCTION @schema@.outbox_require(holds boolean, message text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF holds IS NOT TRUE THEN
        RAISE invalid_parameter_value USING MESSAGE = 'steadfast: ' || message;
    END IF;
END $$;

CREATE OR REPLACE FUNCTION @schema@.outbox_name(argument text, value text, bytes_max integer DEFAULT 1000) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    IF value IS NULL OR octet_length(value) NOT BETWEEN 1 AND bytes_max THEN
        PERFORM @schema@.outbox_require(false, format('%s must have 1 to %s bytes', argument, bytes_max));
    END IF;
    RETURN value;
END $$;

CREATE OR REPLACE FUNCTION @schema@.outbox_number(argument text, value numeric, lowest bigint, highest bigint) RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
    IF value NOT BETWEEN lowest AND highest THEN
        PERFORM @schema@.outbox_require(false, format('%s must be from %s to %s', argument, lowest, highest));
    END IF;
    RETURN ceil(value);
END $$;

CREATE OR REPLACE FUNCTION @schema@.outbox_arguments(arguments jsonb[]) RETURNS jsonb LANGUAGE plpgsql AS $$
BEGIN
    PERFORM @schema@.outbox_require(coalesce(cardinality(arguments), 0) <= 100, 'a call may have 100 arguments');
    RETURN to_jsonb(coalesce(arguments, '{}'));
END $$;

CREATE OR REPLACE FUNCTION @schema@.outbox_insert(request jsonb, data jsonb) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    row_id bigint;
BEGIN
    INSERT INTO @schema@.outbox (request, data) VALUES (jsonb_strip_nulls(request), data) RETURNING id INTO row_id;
    RETURN row_id;
END $$;

-- Each of the following functions returns the id of its row.

CREATE OR REPLACE FUNCTION @schema@.add_job(
    queue text,
    name text,
    data jsonb DEFAULT '{}',
    job_id text DEFAULT NULL,
    delay interval DEFAULT NULL,
    attempts bigint DEFAULT NULL,
    backoff interval DEFAULT NULL,
    priority bigint DEFAULT NULL,
    group_id text DEFAULT NULL,
    keep_completed bigint DEFAULT NULL,
    keep_failed bigint DEFAULT NULL
) RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
    -- As in BullMQ: the job would count as a duplicate of one that has got this number automatically.
    IF job_id ~ '^[0-9]+$' THEN
        PERFORM @schema@.outbox_require(false, format('job_id must not be a whole number; add a prefix, as in order-%s', job_id));
    END IF;
    RETURN @schema@.outbox_insert(jsonb_build_object(
        'kind', 'add_job',
        'queue', @schema@.outbox_name('queue', queue),
        'name', @schema@.outbox_name('name', name),
        'job_id', CASE WHEN job_id IS NOT NULL THEN @schema@.outbox_name('job_id', job_id) END,
        -- A time that has passed means no delay.
        'delay_ms', @schema@.outbox_number('delay in milliseconds', greatest(extract(epoch FROM delay) * 1000, 0)::numeric, 0, 3155760000000),
        'attempts', @schema@.outbox_number('attempts', attempts, 1, 2147483647),
        'backoff_ms', @schema@.outbox_number('backoff in milliseconds', (extract(epoch FROM backoff) * 1000)::numeric, 0, 3155760000000),
        'priority', @schema@.outbox_number('priority', priority, 0, 2097152),
        'group_id', CASE WHEN group_id IS NOT NULL THEN @schema@.outbox_name('group_id', group_id) END,
        'keep_completed', @schema@.outbox_number('keep_completed', keep_completed, 0, 2147483647),
        'keep_failed', @schema@.outbox_number('keep_failed', keep_failed, 0, 2147483647)
    ), coalesce(data, '{}'));
END $$;

CREATE OR REPLACE FUNCTION @schema@.start_workflow(workflow_type text, workflow_id text, task_queue text, VARIADIC arguments jsonb[] DEFAULT '{}')
RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
    PERFORM @schema@.outbox_require(task_queue IS NULL OR task_queue NOT LIKE 'jobs://%', 'task_queue must not be a job queue');
    RETURN @schema@.outbox_insert(jsonb_build_object(
        'kind', 'start_workflow',
        'workflow_type', @schema@.outbox_name('workflow_type', workflow_type),
        'workflow_id', @schema@.outbox_name('workflow_id', workflow_id),
        'task_queue', @schema@.outbox_name('task_queue', task_queue)
    ), @schema@.outbox_arguments(arguments));
END $$;

CREATE OR REPLACE FUNCTION @schema@.signal(workflow_id text, signal text, VARIADIC arguments jsonb[] DEFAULT '{}')
RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
    RETURN @schema@.outbox_insert(jsonb_build_object(
        'kind', 'signal',
        'workflow_id', @schema@.outbox_name('workflow_id', workflow_id),
        'signal', @schema@.outbox_name('signal', signal)
    ), @schema@.outbox_arguments(arguments));
END $$;

CREATE OR REPLACE FUNCTION @schema@.send_event(name text, data jsonb DEFAULT '{}', event_id text DEFAULT NULL)
RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
    PERFORM @schema@.outbox_require(name IS NULL OR name NOT LIKE 'inngest/%', 'names that begin with inngest/ are reserved');
    PERFORM @schema@.outbox_require(data IS NULL OR jsonb_typeof(data) = 'object', 'the data of an event must be an object');
    RETURN @schema@.outbox_insert(jsonb_build_object(
        'kind', 'send_event',
        'name', @schema@.outbox_name('name', name, 512),
        'event_id', CASE WHEN event_id IS NOT NULL THEN @schema@.outbox_name('event_id', event_id) END
    ), coalesce(data, '{}'));
END $$;
