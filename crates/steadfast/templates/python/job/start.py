from jobs import Queue

queue = Queue("greetings")
job_id = queue.add("greet", {"name": "Ada"}, attempts=3, backoff={"delayMs": 1000})
print(f"Added job {job_id}.")
print("Result:", queue.result(job_id))
