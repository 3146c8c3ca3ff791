"""The measurements of `bench/cassandra`."""
