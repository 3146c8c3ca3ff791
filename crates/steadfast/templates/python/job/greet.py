def greet(data: dict[str, str]) -> str:
    if "name" not in data:
        raise ValueError("the job has no name to greet")
    print(f"Hello, {data['name']}!")
    return f"Greeted {data['name']}"
