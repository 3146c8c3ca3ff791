from bullmq import Job


async def greet(job: Job, token: str) -> str:
    if "name" not in job.data:
        raise ValueError("the job has no name to greet")
    print(f"Hello, {job.data['name']}!")
    return f"Greeted {job.data['name']}"
